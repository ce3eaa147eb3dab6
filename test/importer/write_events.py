"""Writes event files with the real libraries below `logs/`, and prints what TensorBoard reads in them."""

import glob
import hashlib
import json
import os

import numpy as np
import tensorboardX
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
from tensorboard.compat.proto import event_pb2, summary_pb2
from tensorboard.summary import Writer
from tensorboard.summary.writer.event_file_writer import EventFileWriter
from tensorboard.util.tensor_util import make_ndarray, make_tensor_proto
from torch.utils.tensorboard import SummaryWriter


def write(make, directory):
    with make(directory, filename_suffix=".a") as writer:
        for step in range(10):
            writer.add_scalar("train/loss", 1 / (step + 1), step)
            writer.add_scalars("val/acc", {"top1": step / 10, "top5": step / 5}, step)
        writer.add_text("note", "hello", 1)
        writer.add_histogram("weights", np.linspace(-1, 2, 100), 2)
        writer.add_image("sample", np.ones((3, 4, 4)), 3)
        writer.add_pr_curve("pr", np.array([0, 1]), np.array([0.2, 0.7]), 1)
        writer.add_hparams({"lr": 0.5, "optimizer": "adam", "amp": True}, {"final": 0.75})
    # The names of the files decide their order, and begin with the time in seconds.
    with make(directory, purge_step=6, filename_suffix=".b") as writer:
        for step in (6, 7):
            writer.add_scalar("train/loss", -step, step)


def write_tensors(directory):
    """The format of `tf.summary`."""
    writer = Writer(directory)
    writer.add_scalar("loss", 0.1, 2**40)
    writer.close()
    events = EventFileWriter(directory)
    tensors = [
        (np.dtype(kind).name, "scalars", kind(-3)) for kind in (np.float16, np.float64, np.int32, np.int64)
    ]
    tensors.append(("buckets", "histograms", np.array([[0.0, 1.0, 3.0], [1.0, 2.0, 5.0]])))
    for step in (0, 1):
        for tag, plugin, array in tensors:
            value = summary_pb2.Summary.Value(tag=tag, tensor=make_tensor_proto(array))
            if step == 0:
                value.metadata.plugin_data.plugin_name = plugin
            summary = summary_pb2.Summary(value=[value])
            events.add_event(event_pb2.Event(wall_time=1.7e9, step=step, summary=summary))
    events.close()


def read(directory):
    events = EventAccumulator(directory, {"scalars": 0, "tensors": 0}).Reload()
    tags = events.Tags()
    point = lambda event, value: [event.step, value, int(event.wall_time * 1000 + 0.5)]  # noqa: E731
    series = {tag: [point(one, one.value) for one in events.Scalars(tag)] for tag in tags["scalars"]}
    for tag in tags["tensors"]:
        if events.SummaryMetadata(tag).plugin_data.plugin_name == "scalars":
            series[tag] = [point(one, make_ndarray(one.tensor_proto).item()) for one in events.Tensors(tag)]
    images = [events.Images(tag)[0].encoded_image_string for tag in tags["images"]]
    return {"series": series, "images": [hashlib.sha256(image).hexdigest() for image in images]}


write(SummaryWriter, "logs/torch")
write(tensorboardX.SummaryWriter, "logs/tensorboardX")
write_tensors("logs/tensors")
directories = {os.path.dirname(path) for path in glob.glob("logs/**/*tfevents*", recursive=True)}
print(json.dumps({os.path.relpath(directory, "logs"): read(directory) for directory in directories}))
