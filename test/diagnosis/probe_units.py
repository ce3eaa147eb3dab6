"""Unit tests of the probe's records and timing, with a simulated clock and GPU. Run by probe.test.ts."""

import gc
import json
import math
import os
import sys
import unittest
from pathlib import Path
from typing import Any, Dict, List

from rankzero._diagnosis import format, limits
from rankzero._diagnosis.cuda_clock import CudaClock
from rankzero._diagnosis.gc_clock import GcClock
from rankzero._diagnosis.probe import Probe
from rankzero._diagnosis.timing import StepAnchor, StepTimer


class WithProbe(unittest.TestCase):
    def setUp(self) -> None:
        self.probe = Probe(os.environ["RANKZERO_SHM_DIR"], {"instance": os.urandom(16).hex()})
        self.addCleanup(self.probe.close)

    def records(self) -> List[Dict[str, Any]]:
        paths = sorted(Path(self.probe.directory).glob("records-*"))
        return [json.loads(line) for path in paths for line in path.read_text().splitlines()]


class Records(WithProbe):
    def test_keeps_the_latest_two_files(self) -> None:
        for number in range(100):
            self.probe.emit("filler", number=number, text="x" * (limits.RECORDS_FILE_BYTES // 10))
        self.assertEqual([each["number"] for each in self.records()], list(range(80, 100)))

    def test_disables_a_check_that_raises_but_runs_its_cleanup(self) -> None:
        calls: List[str] = []
        self.probe.on("step", lambda: 1 / 0)
        self.probe.on("batch", lambda: calls.append("batch"))
        self.probe.on("close", lambda: calls.append("close"))
        for event in ("step", "step", "batch", "close"):
            self.probe.fire(event)
        self.assertEqual(calls, ["close"])
        self.assertEqual([each["reason"] for each in self.records()], ["ZeroDivisionError: division by zero"])

    def test_reports_a_record_that_is_not_json(self) -> None:
        self.probe.emit("loss", value=math.nan)
        self.assertEqual([(each["type"], each["check"]) for each in self.records()], [("disabled", "loss")])


class Timing(WithProbe):
    def setUp(self) -> None:
        super().setUp()
        gc.disable()
        self.addCleanup(gc.enable)
        self.now = 0.0
        self.timer = StepTimer(self.probe, lambda: self.now)
        self.end_step()

    def end_step(self) -> None:
        self.timer.end_step()
        self.probe.counters[format.STEPS] += 1

    def samples(self) -> List[List[float]]:
        self.probe.fire("exit")
        return [sample for record in self.records() for sample in record["samples"]]

    def test_counts_nested_phases_once(self) -> None:
        data, wait, compiling = self.timer.data, self.timer.wait, self.timer.compile
        for ms, call in (
            (1, data.enter),
            (2, wait.enter),
            (4, wait.enter),
            (8, wait.leave),
            (16, wait.leave),
            (32, data.leave),
            (64, compiling.enter),
            (128, compiling.leave),
            (256, self.end_step),
        ):
            self.now += ms / 1000
            call()
        self.assertEqual(self.samples(), [[1, 1, 511, 2 + 32, 0, 1 + 64 + 256, 4 + 8 + 16, 128]])
        self.assertAlmostEqual(self.probe.counters[format.TOTALS], 511)

    def test_merges_fast_steps_but_keeps_a_slow_one_apart(self) -> None:
        for ms in (4, 4, 4, 4, 100, 4):
            self.now += ms / 1000
            self.end_step()
        walls = [each[:3] for each in self.samples()]
        self.assertEqual(walls, [[1, 3, 12], [4, 1, 4], [5, 1, 100], [6, 1, 4]])


class GarbageCollection(unittest.TestCase):
    def test_accumulates_without_running_python_code(self) -> None:
        clock, frames, totals = GcClock(), [], [0.0]
        sys.setprofile(lambda frame, event, _: frames.append(frame) if event == "call" else None)
        for _ in range(2):
            gc.collect()
            totals.append(clock.seconds[0])
        sys.setprofile(None)
        clock.close()
        self.assertEqual((frames, gc.callbacks), ([], []))
        self.assertTrue(totals[0] < totals[1] < totals[2])


class Anchor(unittest.TestCase):
    def offset(self, logged: List[int], is_step_end: bool = False) -> float:
        """`logged[n]` is the script's last logged step when step n is observed."""
        counters = [math.nan] * len(format.COUNTERS)
        anchor = StepAnchor(counters, iter(logged).__next__)
        for step in range(len(logged)):
            counters[format.STEPS] = step
            anchor.observe(is_step_end)
        return float(counters[format.STEP_OFFSET])

    def test_follows_a_resumed_script(self) -> None:
        self.assertEqual(self.offset([-1, 50, 51]), 50)
        self.assertEqual(self.offset([-1, 50, 50, 50, 53, 53]), 50)

    def test_ignores_epochs_and_token_counts(self) -> None:
        self.assertTrue(math.isnan(self.offset([-1, 0, 0, 1, 1, 2, 2])))
        self.assertTrue(math.isnan(self.offset([-1, 512, 1024, 1536])))

    def test_allows_logging_before_the_optimizer_step(self) -> None:
        self.assertEqual(self.offset([0, 1, 2], is_step_end=True), 0)


class Gpu:
    """The part of `torch.cuda` that the clock uses. Reading an unfinished event fails, as in CUDA."""

    def __init__(self) -> None:
        self.enqueued_ms = self.finished_ms = 0
        self.stream, self.is_capturing = "main", False

    def current_stream(self, device: int) -> str:
        return self.stream

    def is_current_stream_capturing(self) -> bool:
        return self.is_capturing

    def Event(self, enable_timing: bool) -> "Event":
        return Event(self)


class Event:
    def __init__(self, gpu: Gpu) -> None:
        self.gpu = gpu

    def record(self, stream: str) -> None:
        assert not self.gpu.is_capturing
        self.at = self.gpu.enqueued_ms

    def query(self) -> bool:
        assert not self.gpu.is_capturing
        return self.at <= self.gpu.finished_ms

    def elapsed_time(self, end: "Event") -> int:
        assert self.query() and end.query()
        return end.at - self.at


class Cuda(unittest.TestCase):
    def setUp(self) -> None:
        self.gpu = Gpu()
        self.clock = CudaClock(self.gpu, 0)
        self.clock.end_step(None)

    def step(self, index: int, wait_stream: str = "main", waits: int = 1) -> List[List[float]]:
        self.gpu.enqueued_ms += 750
        self.gpu.stream = wait_stream
        for _ in range(waits):
            self.clock.mark_wait()
            self.gpu.enqueued_ms += 250
            self.clock.mark_wait()
        self.gpu.stream = "main"
        return list(self.clock.end_step([index, 1, 0.3, 0.25, 0, 0.05, 0, 0]))

    def test_reads_steps_once_the_device_has_finished_them(self) -> None:
        self.assertEqual(self.step(1) + self.step(2, wait_stream="side") + self.step(3), [])
        self.gpu.finished_ms = 2000
        self.assertEqual(self.step(4), [[1, 1, 1, 0.25, 0, 0.5, 0.25, 0], [2, 1, 1, 0.25, 0, 0.75, 0, 0]])

    def test_skips_steps_with_graph_capture_or_too_many_waits(self) -> None:
        self.step(1)
        self.gpu.is_capturing = True
        self.step(2)
        self.gpu.is_capturing = False
        self.step(3)
        self.step(4, waits=limits.CUDA_SPANS_MAX + 1)
        self.step(5)
        self.gpu.finished_ms = self.gpu.enqueued_ms
        self.assertEqual([each[0] for each in self.step(6)], [1, 5])


if __name__ == "__main__":
    unittest.main()
