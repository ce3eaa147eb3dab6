"""Unit tests of the probe's records and timing, with a simulated clock and GPU. Run by probe.test.ts."""

import gc
import json
import math
import os
import sys
import unittest
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from rankzero._base.optimizer_steps import OptimizerSteps
from rankzero._diagnosis import format, limits
from rankzero._diagnosis.cuda_clock import CudaClock
from rankzero._diagnosis.flight_recorder import _unfinished
from rankzero._diagnosis.gc_clock import GcClock
from rankzero._diagnosis.probe import Probe
from rankzero._diagnosis.timing import COMPUTE, DATA, STREAM, WAIT, StepTimer


class WithProbe(unittest.TestCase):
    def setUp(self) -> None:
        self.probe = Probe(os.environ["RANKZERO_SHM_DIR"], {"instance": os.urandom(16).hex()})
        self.addCleanup(self.probe.close)

    def records(self) -> list[dict[str, Any]]:
        paths = sorted(Path(self.probe.directory).glob("records-*"))
        return [json.loads(line) for path in paths for line in path.read_text().splitlines()]


class Records(WithProbe):
    def test_keeps_the_latest_two_files(self) -> None:
        for number in range(100):
            self.probe.emit("filler", number=number, text="x" * (limits.RECORDS_FILE_BYTES // 10))
        self.assertEqual([each["number"] for each in self.records()], list(range(80, 100)))

    def test_disables_a_check_that_raises_but_runs_its_cleanup(self) -> None:
        calls: list[str] = []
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

    def samples(self) -> list[list[float]]:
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


class Gpu:
    """The part of `torch.cuda` that the clock uses. Reading an unfinished event fails, as in CUDA."""

    def __init__(self) -> None:
        self.enqueued_ms = self.finished_ms = self.events = 0

    def current_stream(self, device: object) -> str:
        return "main"

    def Event(self, enable_timing: bool) -> "Event":
        self.events += 1
        return Event(self)


class Event:
    def __init__(self, gpu: Gpu) -> None:
        self.gpu = gpu

    def record(self, stream: str) -> None:
        self.at = self.gpu.enqueued_ms

    def query(self) -> bool:
        return self.at <= self.gpu.finished_ms

    def elapsed_time(self, end: "Event") -> int:
        assert self.query() and end.query()
        return end.at - self.at


class Cuda(unittest.TestCase):
    def setUp(self) -> None:
        self.gpu, self.gc, self.steps = Gpu(), [0.0], 0
        self.clock = CudaClock(self.gpu, object(), self.gc)
        self.clock.end_step(0, is_whole=False)

    def spend(self, phase: int, ms: int) -> None:
        self.clock.enter(phase)
        self.gpu.enqueued_ms += ms
        self.clock.leave(phase)

    def compute(self, ms: int) -> None:
        self.gpu.enqueued_ms += ms

    def end_step(self, is_behind: bool = False) -> list[list[float]]:
        self.steps += 1
        if not is_behind:
            self.gpu.finished_ms = self.gpu.enqueued_ms
        return self.clock.end_step(self.steps, is_whole=True)

    def test_reads_steps_once_the_device_has_finished_them(self) -> None:
        for phase, ms in ((DATA, 125), (COMPUTE, 500), (WAIT, 250), (STREAM, 125)):
            self.spend(phase, ms)
        self.assertEqual(self.end_step(is_behind=True), [])
        self.compute(1000)
        self.assertEqual(self.end_step(), [[1, 1, 1, 0.125, 0, 0.5, 0.375, 0], [2, 1, 1, 0, 0, 1, 0, 0]])

    def test_tells_where_a_stalled_device_is(self) -> None:
        self.compute(100)
        self.spend(WAIT, 100)
        self.assertEqual(self.clock.position(), (1, COMPUTE))
        self.gpu.finished_ms = 100
        self.assertEqual(self.clock.position(), (2, WAIT))

    def test_counts_a_collection_only_if_the_device_has_caught_up(self) -> None:
        self.compute(1000)
        self.gc[0] += 0.25
        self.end_step(is_behind=True)
        self.compute(1000)
        self.gc[0] += 0.25
        self.end_step(is_behind=True)
        self.assertEqual([each[4] for each in self.end_step()], [0.25, 0, 0])

    def test_times_only_some_steps_with_many_waits_and_reuses_its_events(self) -> None:
        samples = []
        for _ in range(400):
            for _ in range(100):
                self.compute(1)
                self.spend(WAIT, 1)
            samples += self.end_step()
        first, steps, wall, _, _, compute, wait, _ = samples[-1]
        self.assertEqual(first + steps, 1 + sum(each[1] for each in samples))
        self.assertAlmostEqual(len([each for each in samples if each[0] > 80]), 320 / 4, delta=2)
        self.assertEqual([round(each / steps, 6) for each in (wall, compute, wait)], [0.2, 0.1, 0.1])
        self.assertLess(self.gpu.events, 210)

    def test_measures_every_place_of_a_period_equally(self) -> None:
        for period in (2, 4, 10):
            self.setUp()
            samples = []
            for step in range(2000):
                self.compute(100 * (step % period == 1))
                for _ in range(50):
                    self.compute(1)
                    self.spend(WAIT, 1)
                samples += self.end_step()
            steps, compute = (sum(each[column] for each in samples) for column in (1, 5))
            self.assertLess(len(samples), 1000)
            self.assertAlmostEqual(1000 * compute / steps, 50 + 100 / period, delta=5)

    def test_takes_no_sample_of_a_step_that_was_not_measured_whole(self) -> None:
        self.spend(WAIT, 500)
        self.clock.skip_step()
        self.assertEqual(self.end_step(), [])
        self.compute(1000)
        self.assertEqual(self.end_step(), [[1, 2, 2, 0, 0, 2, 0, 0]])


class Steps(unittest.TestCase):
    def test_counts_the_calls_for_the_groups_of_one_step_once(self) -> None:
        calls, groups = OptimizerSteps(), [{"params": [object()]} for _ in range(3)]
        each_group = [SimpleNamespace(param_groups=[{"params": []}, group]) for group in groups]
        self.assertEqual([calls.begins_step(each) for each in 2 * each_group], 2 * [True, False, False])


class FlightRecorder(unittest.TestCase):
    def unfinished(self, *calls: str) -> list[int]:
        """A call that ends with ! is complete."""
        entries = [
            {
                "record_id": number,
                "profiling_name": "nccl:" + call,
                "process_group": ["0"],
                "is_p2p": call.startswith(("send", "recv")),
                "retired": False,
                "state": "completed" if call.endswith("!") else "scheduled",
            }
            for number, call in enumerate(calls)
        ]
        return sorted(each["record_id"] for each in _unfinished(entries))

    def test_ignores_the_point_to_point_calls_of_a_completed_batch(self) -> None:
        self.assertEqual(self.unfinished("send", "recv", "coalesced!"), [])
        self.assertEqual(self.unfinished("send", "coalesced!", "recv", "coalesced"), [2, 3])


if __name__ == "__main__":
    unittest.main()
