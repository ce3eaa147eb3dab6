"""The background copies of `wandb.save()`, and what `restore()` does with a local file."""

import hashlib
import os
import sys
import time
from glob import glob
from pathlib import Path
from unittest import mock, skipUnless

from rankzero import wandb
from rankzero._base import messages
from rankzero._base.format import Kind
from rankzero._compat.wandb import files, live_files, restore
from rankzero._compat.wandb.tap.recorder import Recorder
from rankzero._media import assets

from .drop_ins import DropInTest

MIB = 2**20
DAY = 86400


def write(path, text):
    """Gives each write its own modification time, however coarse the clock is."""
    path = Path(path)
    earlier = path.stat().st_mtime_ns if path.exists() else 0
    path.write_text(text)
    os.utime(path, ns=(earlier + 10**9,) * 2)


class FilesTest(DropInTest):
    def setUp(self):
        super().setUp()
        self.use(mock.patch.multiple(wandb, run=None, config={}, summary={}))
        self.use(mock.patch.object(os, "fsync"))
        self.use(mock.patch.dict(files.restored, clear=True))
        self.use(mock.patch.object(live_files, "LIVE_RECHECK_S", 0))
        self.start_thread = self.use(mock.patch.object(live_files.LiveFiles, "start"))
        self.addCleanup(wandb.teardown)
        self.run = wandb.init()
        self.now = 1_800_000_000

    def poll(self, times=1):
        for _ in range(times):
            self.now += 10
            self.run._live.poll(self.now)

    def stored(self):
        """The name and content of each stored version."""
        store = self.root / "runs" / ".assets"
        bodies = self.journals()[-1].bodies(Kind.asset)
        return [(body["name"], (store / body["sha256"]).read_text()) for body in bodies]


class LiveTest(FilesTest):
    def test_a_file_that_changes_between_all_polls_is_stored_at_each(self):
        write("a", "0")
        self.assertEqual(wandb.save("./a"), ["./a"])
        for text in "12":
            write("a", text)
            self.poll()
        self.poll(3)
        write("a", "3")
        wandb.finish()
        self.assertEqual(self.stored(), [("a", text) for text in "0123"])
        self.assertEqual(self.stderr(), "")

    def test_a_file_that_is_never_quiet_is_stored_unless_it_keeps_growing(self):
        for name, later, expected in [("replaced", "2", ["0", "2"]), ("growing", "1 and more", ["0"])]:
            with self.subTest(name):
                write(name, "0")
                wandb.save(name)
                write(name, "1")
                with mock.patch.object(time, "sleep", lambda _, name=name, text=later: write(name, text)):
                    self.poll()
                self.assertEqual([text for each, text in self.stored() if each == name], expected)

    @skipUnless(sys.platform == "linux", "needs /proc")
    def test_an_open_file_is_stored_only_if_it_has_grown_by_appending(self):
        for mode, text, is_stored in [("w", "epoch 2, half", False), ("w", "e", False), ("a", "+", True)]:
            with self.subTest(mode=mode, text=text):
                name = mode + str(len(text))
                write(name, "epoch 1")
                wandb.save(name)
                with open(name, mode) as file, open(name):
                    for _ in range(2):
                        file.write(text)
                        file.flush()
                        self.poll()
                    stored = [each for one, each in self.stored() if one == name]
                    self.assertEqual(
                        stored, ["epoch 1", "epoch 1+", "epoch 1++"] if is_stored else ["epoch 1"]
                    )
                    file.close()
                    self.poll()
                self.assertEqual(self.stored()[-1], (name, Path(name).read_text()))

    def test_save_and_the_end_store_an_open_file(self):
        with open("a", "wb", buffering=0) as file:
            file.write(b"1")
            wandb.save("a")
            file.seek(0)
            file.write(b"22")
            wandb.finish()
        self.assertEqual(self.stored(), [("a", "1"), ("a", "22")])

    def test_patterns_match_the_files_of_the_script_beside_those_of_rankzero(self):
        own = ["runs/20270102-134503.121-7e0e25/status.json", "runs/.artifacts/net/1/a.json"]
        theirs = ["out/a.json", "runs/model.json", "runs/.hydra/a.json"]
        for path in own + theirs:
            os.makedirs(os.path.dirname(path), exist_ok=True)
            write(path, "{}")
        os.symlink("runs", "link")
        patterns = ("**/*.json", "runs/.*/**/*.json")
        found = [path for pattern in patterns for path in wandb.save(pattern)]
        self.assertEqual(sorted(found), sorted([*theirs, "link/model.json"]))

    def test_other_policies_store_at_once_and_at_the_end(self):
        tap = mock.Mock(_files=self.run)
        for name in ("now", "end"):
            write(name, "0")
            Recorder.save(tap, name, None, name)
            write(name, "1")
        self.poll(3)
        self.assertEqual(self.stored(), [("now", "0"), ("end", "0")])
        self.start_thread.assert_not_called()
        wandb.finish()
        self.assertEqual(self.stored()[2:], [("now", "1"), ("end", "1")])

    def test_a_pattern_finds_later_files_in_the_directory_of_the_call(self):
        for folder in ("out", "other/out"):
            os.makedirs(folder)
        wandb.save("out/*")
        write("out/a", "mine")
        os.chdir("other")
        write("out/a", "not mine")
        self.poll(2)
        self.assertEqual(self.stored(), [("out/a", "mine")])

    def test_a_copy_is_discarded_if_the_file_changes_meanwhile(self):
        wandb.save("a")
        for module, name in [(assets, "_write_all"), (assets, "make_store"), (assets, "_link")]:
            with self.subTest(name):
                write("a", "whole " + name)
                original, is_first = getattr(module, name), iter([True])

                def interfering(*args, original=original, is_first=is_first):
                    if next(is_first, False):
                        write("a", "half")
                    return original(*args)

                with mock.patch.object(module, name, interfering):
                    self.poll()
                self.assertEqual((self.stored(), self.stderr()), ([], ""))

    def test_a_slow_copy_does_not_follow_a_newer_save(self):
        wandb.save("a")
        write("a", "old")
        old = live_files.version_of("a")
        answers = iter([old, old, old])

        def version_of(_):
            version = next(answers)
            if (self.root / "runs" / ".assets").exists():
                write("a", "new")
                wandb.save("a")
            return version

        with mock.patch.object(live_files, "version_of", version_of):
            self.poll()
        self.assertEqual(self.stored(), [("a", "new")])

    def test_a_failed_copy_warns_and_the_end_stores_the_file(self):
        wandb.save("a")
        write("a", "1")
        with mock.patch.object(assets, "make_store", side_effect=OSError("no space")):
            self.poll(3)
        wandb.finish()
        self.assertEqual(self.stored(), [("a", "1")])
        self.assertEqual(self.stderr().count("a background copy failed (no space)"), 1)


class StorageTest(FilesTest):
    def copied_minutes(self, seconds, size, paths=lambda _: ["a"], start=0):
        """Of files that are written every minute. `paths` returns those that exist in a minute."""
        minutes, clock = [], [0]

        def version_of(path):
            return (clock[0] if path == "a" else int(path)), size, 1

        def asset_body(_, path, *__):
            minutes.append(version_of(path)[0])
            return {"name": path, "type": "asset", "step": None, "size": size, "sha256": "0" * 64}

        fakes = {"version_of": version_of, "asset_body": asset_body, "is_too_large": lambda _: False}
        fakes["open_for_writing"] = lambda _: set()
        live = live_files.LiveFiles(self.run._ours, lambda: {one: one for one in paths(clock[0])}, {})
        with mock.patch.multiple(live_files, **fakes):
            for second in range(start, seconds, 10):
                clock[0] = second // 60
                live.poll(self.now + second)
        return minutes

    def test_a_week_of_rewrites_takes_at_most_2_gb(self):
        minutes = self.copied_minutes(7 * DAY, 20 * MIB)
        self.assertLessEqual((len(minutes) + 2) * 20 * MIB, 2e9)
        gaps = [later - earlier for earlier, later in zip(minutes, [*minutes[1:], 7 * 24 * 60])]
        self.assertLess(gaps[0], 5)
        self.assertLess(max(gaps), 5 * 60)

    def test_a_small_file_is_copied_after_each_write(self):
        self.assertEqual(self.copied_minutes(3600, 1000), list(range(60)))

    def test_ranks_copy_the_same_versions(self):
        first, second = (self.copied_minutes(DAY // 4, 20 * MIB, start=start) for start in (0, 30))
        self.assertEqual(first, second)

    def test_new_names_slow_down_only_if_the_script_deletes_the_old_ones(self):
        rotated = self.copied_minutes(DAY // 4, 20 * MIB, lambda minute: [str(minute)])
        self.assertLess(len(rotated), 25)
        kept = self.copied_minutes(1800, 20 * MIB, lambda minute: map(str, range(minute + 1)))
        self.assertEqual(kept, list(range(30)))


class RestoreTest(FilesTest):
    def restore(self, is_cut_off=True):
        """The run has `stored` as the file `a.pt`, from 3 hours ago."""
        sha256 = hashlib.sha256(b"stored").hexdigest()
        os.makedirs("store", exist_ok=True)
        write("store/" + sha256, "stored")
        cut_off = {"a.pt": (time.time() - 3 * 3600) * 1000} if is_cut_off else {}
        answer = {"store": "store", "assets": [{"name": "a.pt", "sha256": sha256}], "cutOff": cut_off}
        # As in a new process.
        files.restored.clear()
        messages._told.clear()
        with mock.patch.object(restore, "ask_json", return_value=answer):
            restore.download("run", "a.pt", os.path.abspath("out/a.pt"))
        self.assertEqual(Path("out/a.pt").read_text(), "stored")

    def others(self):
        return sorted(path.read_text() for path in Path("out").iterdir() if path.name != "a.pt")

    def test_a_completed_attempt_is_restored_in_silence(self):
        os.mkdir("out")
        write("out/a.pt", "local")
        self.restore(is_cut_off=False)
        self.assertEqual((self.others(), self.stderr()), ([], ""))

    def test_a_missing_or_equal_file_needs_no_backup(self):
        for _ in range(2):
            self.restore()
        self.assertEqual(self.others(), [])
        self.assertEqual(self.stderr().count("this copy is 3 h old"), 2)
        self.assertNotIn("is kept", self.stderr())

    def test_each_differing_file_is_kept_and_never_saved(self):
        os.mkdir("out")
        for text in ("first", "second"):
            write("out/a.pt", text)
            self.restore()
        self.assertEqual(self.others(), ["first", "second"])
        for backup in glob("out/.*"):
            self.assertIn("is kept as " + os.path.abspath(backup), self.stderr())
        for pattern in ("out/*", "out/.*", "out/a.pt*", "out/**/*.pt"):
            self.assertLessEqual(set(wandb.save(pattern)), {"out/a.pt"})

    def test_ranks_that_restore_together_keep_one_backup(self):
        os.mkdir("out")
        for module, name in [(hashlib, "sha256"), (restore.shutil, "copyfileobj"), (restore, "copy")]:
            with self.subTest(name):
                write("out/a.pt", "local")
                original, calls = getattr(module, name), []

                def other_rank_first(*args, original=original, calls=calls):
                    if args != (b"stored",) and not calls:
                        calls.append(args)
                        self.restore()
                    return original(*args)

                with mock.patch.object(module, name, other_rank_first):
                    self.restore()
                self.assertEqual((len(calls), self.others()), (1, ["local"]))
                os.unlink(*glob("out/.*"))
