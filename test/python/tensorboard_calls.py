"""Seeded call sequences for torch's and tensorboardX's writers (tensorboard-differential.ts).

`play FIRST COUNT` makes the calls, under `--take`. `compare FIRST COUNT` makes them without rankzero, and
prints what TensorBoard's reader finds in the event files next to what the latest run has. Both print the
public names of the two packages.
"""

import hashlib
import importlib
import itertools
import json
import pkgutil
import random
import sys
from pathlib import Path

import numpy as np
import tensorboardX
import torch
import torch.utils.tensorboard

PACKAGES = (torch.utils.tensorboard, tensorboardX)
CALLS = 60
FILES = itertools.count()


class Writer:
    """Values have even steps and purges odd ones, since rankzero keeps the value at a purge step."""

    def __init__(self, rng, seed, path):
        self.rng, self.seed, self.path, self.step = rng, seed, path, 0
        self.package = rng.choice(PACKAGES)
        self.is_torch = self.package is not tensorboardX
        self.real = self.package.SummaryWriter(str(path))
        self.purged = None
        self.calls = [self.scalar] * 4 + [self.encoded_scalar, self.histogram, self.buckets, self.advance]
        self.has_new_style = self.is_torch
        if rng.random() < 0.4:
            self.has_new_style = False  # EventAccumulator does not purge tensors.
            self.calls += [self.purge]
        else:
            self.calls += [self.scalars, self.stepless, self.image, self.audio, self.text, self.hparams]
            self.calls += [self.pr_curve, self.close]

    def tag(self, *names):
        return "s%d/%s" % (self.seed, self.rng.choice(names))

    def number(self):
        value = self.rng.choice([self.rng.uniform(-9, 9)] * 6 + [0.0, 1e30, float("nan"), float("inf")])
        return self.rng.choice([float, np.float32, np.float64, torch.tensor, lambda v: np.array([v])])(value)

    def advance(self):
        self.step = max(0, self.step + 2 * self.rng.randint(-2, 20))

    def next_step(self):
        self.step += self.rng.choice([0, 2, 2, 2])
        return self.rng.choice([int, np.int64, torch.tensor, lambda step: step + 0.5])(self.step)

    def scalar(self):
        styles = [{}, {"new_style": True}, {"new_style": True, "double_precision": True}]
        name = self.rng.randrange(3)
        style = styles[name] if self.has_new_style else {}
        self.real.add_scalar(self.tag("loss%d" % name), self.number(), self.next_step(), **style)

    def encoded_scalar(self):
        style = {"new_style": True} if self.has_new_style and self.seed % 2 else {}
        summary = self.package.summary.scalar(self.tag("encoded"), self.number(), **style)
        self.real._get_file_writer().add_summary(summary, self.next_step())

    def scalars(self):
        values = {name: self.number() for name in self.rng.sample("abc", 2)}
        self.real.add_scalars(self.tag("group"), values, self.next_step())

    def stepless(self):
        self.real.add_scalar(self.tag("stepless"), self.number())

    def values(self):
        return np.array([self.rng.randint(-50, 50) / 4 for _ in range(self.rng.randint(2, 30))])

    def histogram(self):
        self.real.add_histogram(self.tag("weights"), self.values(), self.next_step())

    def buckets(self):
        values = self.values()
        counts, edges = np.histogram(values, 4)
        facts = values.min(), values.max(), len(values), values.sum(), values.dot(values)
        self.real.add_histogram_raw(self.tag("raw"), *facts, edges[1:], counts, self.next_step())

    def image(self):
        self.step += 2
        pixels = np.array([self.rng.random() for _ in range(96)]).reshape(2, 3, 4, 4)
        if self.rng.random() < 0.5:
            self.real.add_images(self.tag("batch"), pixels, self.step)
        else:
            self.real.add_image(self.tag("sample"), pixels[0], self.step)

    def audio(self):
        self.step += 2
        if self.is_torch:  # tensorboardX needs soundfile.
            self.real.add_audio(self.tag("sound"), self.values() / 13, self.step, 8000)

    def text(self):
        self.real.add_text(self.tag("note"), "naïve %f" % self.rng.random(), self.next_step())

    def hparams(self):
        params = {self.tag("rate"): self.rng.random(), self.tag("optimizer"): "adam%f" % self.rng.random()}
        if self.rng.random() < 0.5:
            self.real._get_file_writer()
            self.real.add_hparams(params, {self.tag("final"): self.rng.random()})
        else:  # As Lightning and Stable-Baselines3 do it. A file holds one session.
            self.close()
            for summary in self.package.summary.hparams(params, {}):
                self.real._get_file_writer().add_summary(summary)

    def pr_curve(self):
        self.real.add_pr_curve(self.tag("pr"), np.array([0, 1]), np.array([0.2, 0.7]), self.next_step())

    def purge(self):
        step = 2 * self.rng.randint(0, self.step // 2) + 1
        if step != self.purged:
            self.close()
            self.real = self.package.SummaryWriter(str(self.path), purge_step=step)
            self.purged, self.step = step, step + 1

    def close(self):
        """Event files that are created within one second can share a name, or sort in the wrong order."""
        self.real.close()
        for file in self.path.rglob("events.out.tfevents.*"):
            file.rename(file.with_name("tfevents.%08d" % next(FILES)))


def play(root, seeds):
    for seed in seeds:
        rng = random.Random(seed)
        names = rng.sample(["train", "val", "fold0/tb", "fold1/tb", "fold2/tb"], rng.randint(1, 3))
        writers = [Writer(rng, seed, root / str(seed) / name) for name in names]
        for _ in range(CALLS):
            rng.choice(rng.choice(writers).calls)()
        for writer in writers:
            writer.close()


def public_names():
    names = []
    for package in PACKAGES:
        below = [each.name for each in pkgutil.walk_packages(package.__path__, package.__name__ + ".")]
        for module in map(importlib.import_module, [package.__name__, *below]):
            for name, value in list(vars(module).items()):
                members = ["", *dir(value)] if isinstance(value, type) and name != "EventFileWriter" else [""]
                names += [(module.__name__, name, member) for member in members]
    return sorted(".".join(name) for name in names if not any(part.startswith("_") for part in name[1:]))


def single(value):
    return str(np.float32(value))


def curve(tag, points):
    """`tag` has no writer prefix. The last value of a step counts, but all values without a step do."""
    if tag.endswith("stepless"):
        return json.dumps([tag, sorted(value for _, value in points)])
    return json.dumps([tag, sorted(dict(points).items())])


def of_event_files(root):
    from tensorboard.backend.event_processing.event_accumulator import STORE_EVERYTHING_SIZE_GUIDANCE as ALL
    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
    from tensorboard.backend.event_processing.event_file_loader import LegacyEventFileLoader
    from tensorboard.plugins.hparams.plugin_data_pb2 import HParamsPluginData
    from tensorboard.util.tensor_util import make_ndarray

    found = {kind: [] for kind in ("scalars", "histograms", "media", "texts", "params", "summary")}
    for folder in {file.parent for file in root.rglob("tfevents.*")}:
        events = EventAccumulator(str(folder), ALL)
        tags = events.Reload().Tags()
        for tag in tags["scalars"]:
            points = [(each.step, single(each.value)) for each in events.Scalars(tag)]
            if tag.endswith("final"):
                found["summary"].append([tag, points[0][1]])
            else:
                part = "/" + folder.name[-1] if tag.endswith("group") else ""
                found["scalars"].append(curve(tag + part, points))
        for tag in tags["tensors"]:
            values = [(each.step, make_ndarray(each.tensor_proto)) for each in events.Tensors(tag)]
            if tag.endswith("/text_summary"):
                found["texts"] += ["%s: %s" % (tag[:-13], text[0].decode()) for _, text in values]
            elif not tag.endswith("/pr"):
                found["scalars"].append(curve(tag, [(step, single(value)) for step, value in values]))
        for tag in tags["histograms"]:
            each = [(event.step, event.histogram_value) for event in events.Histograms(tag)]
            found["histograms"].append(curve(tag, [(step, [int(h.num), h.sum]) for step, h in each]))
        files = [(tag, e.step, e.encoded_image_string) for tag in tags["images"] for e in events.Images(tag)]
        files += [(tag, e.step, e.encoded_audio_string) for tag in tags["audio"] for e in events.Audio(tag)]
        found["media"] += [[tag, step, hashlib.sha256(data).hexdigest()] for tag, step, data in files]
    for file in root.rglob("tfevents.*"):
        for value in (
            value for event in LegacyEventFileLoader(str(file)).Load() for value in event.summary.value
        ):
            if value.tag.endswith("session_start_info"):
                params = HParamsPluginData.FromString(value.metadata.plugin_data.content).session_start_info
                found["params"] += [
                    [k, str(v.string_value or v.number_value)] for k, v in params.hparams.items()
                ]
    # A purge can leave a tag without values.
    return {kind: [each for each in values if "[]]" not in each] for kind, values in found.items()}


def of_run():
    import re

    import rankzero

    def tag_of(name):
        return re.search(r"s\d+/[^/]+(/[abc]$)?$", name)[0]

    def curves(points):
        by_name = {}
        for name, step, value in sorted(points, key=lambda point: point[:2]):
            by_name.setdefault(name, []).append((step, value))
        return [curve(tag_of(name), each) for name, each in by_name.items()]

    run = rankzero.read("latest")
    rows = [row for row in run.rows() if not row["metric"].startswith(("sys/", "torch/"))]
    return {
        "scalars": curves((row["metric"], row["step"], single(row["value"])) for row in rows),
        "histograms": curves((h.name, h.step, [int(sum(h.counts)), float(h.sum)]) for h in run.histograms()),
        "media": [[tag_of(each["name"][:-4]), each["step"], each["sha256"]] for each in run.assets],
        "texts": [tag_of(each["line"]) for each in run.texts()],
        "params": [[tag_of(name), str(value)] for name, value in run.params.items()],
        "summary": [[tag_of(name), single(value)] for name, value in run.summary.items() if "final" in name],
    }


if __name__ == "__main__":
    mode, first, count = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
    play(Path(mode), range(first, first + count))
    result = {"names": public_names()}
    if mode == "compare":
        for side, found in (("expected", of_event_files(Path(mode))), ("actual", of_run())):
            result[side] = {kind: sorted(each) for kind, each in found.items()}
    Path(mode + ".json").write_text(json.dumps(result))
