"""Makes the calls of twins.long.test.ts with the writer that is loaded, and prints what they leave behind.

Standard input is a JSON list of cases, each a ring size and Python statements. The clock cannot be set for C,
so the C writer goes first and reports the time of each statement; the pure twin is then given these times.
"""
import hashlib
import json
import os
import struct
import sys
import time
from pathlib import Path

from rankzero._base import ticks
from rankzero._base.format import AGENT_COPY, EPOCH, HEAD, OVERFLOW_DONE, TAIL
from rankzero._journal import writer as journal_module
from rankzero._journal.files import JournalOptions, find_place
from rankzero._logger import shapes
from rankzero._logger.lifecycle import RunFacts
from rankzero._logger.marks import CountedStep
from rankzero._logger.summary import Summary
from rankzero._logger.worker_run import WorkerRun

ORIGIN = {"instance": "ab" * 16, "dir": sys.argv[1]}
TIME_AT = 28
"""In layout.last."""
# So that calls of a few hundred bytes are split over several records.
shapes.LAYOUT_NAMES_MAX = 101


class Counting(WorkerRun):
    handed_over = 0

    def _log(self, *args, **kwargs):
        self.handed_over += 1
        super()._log(*args, **kwargs)


class Scalar(float):
    """Like numpy.float64, with a value of its own."""

    def __float__(self):
        return 7.0


def drain(journal):
    """Frees the ring and the segments, as the agent does."""
    cells = journal._header.cells
    cells[TAIL] = cells[TAIL + AGENT_COPY] = cells[HEAD]
    cells[OVERFLOW_DONE] = cells[OVERFLOW_DONE + AGENT_COPY] = cells[EPOCH]


def files():
    return sorted(path for path in Path(sys.argv[1]).rglob("*") if path.is_file())


def play(case):
    env = {"RANKZERO_SHM_DIR": os.path.join(sys.argv[1], "shm")}
    journal = journal_module.Journal(find_place(JournalOptions(ORIGIN, env, 8192, 1, case["ring"])))
    size, ticks.current[0] = case["world"], 0
    facts = RunFacts(0, size, 0, "node", sys.argv[1], None, {}, {}, 0, False, lambda: True, lambda exit: None)
    # Its lifecycle is not started, so no thread writes between the statements.
    run = Counting(facts, journal, None)
    run._recorder.print_warnings = lambda: None
    scope = {"run": run, "Scalar": Scalar, "drain": lambda: drain(journal)}
    scope.update(CountedStep=CountedStep, tick=ticks.current)
    times, states, in_c = [], [], 0
    for i, statement in enumerate(case["statements"]):
        now = case["times"][i] if "times" in case else time.time_ns() // 1_000_000
        journal_module.time_ns = lambda now=now: now * 1_000_000
        handed_over, before = run.handed_over, [layout.last for layout in run._layouts]
        exec(statement, scope)
        if "times" not in case and statement.startswith("run.log") and run.handed_over == handed_over:
            in_c += 1
            record, = (each.last for each, last in zip(run._layouts, before) if each.last is not last)
            written = int(struct.unpack_from("<d", record, TIME_AT)[0])
            assert abs(written - now) < 600_000
            now = written
        times.append(now)
        summary = Summary(run._layouts, run._shapes.bests)
        ring = hashlib.sha256(Path(journal.path).read_bytes()).hexdigest()
        steps = run._step, run._named_step, run._marked_step
        states.append(repr((statement, ring, steps, summary, summary.best)))
    journal_module.time_ns = lambda: 0
    run._lifecycle.write_end(0, None)
    journal.close()
    for path in files():
        states.append(path.name + " " + hashlib.sha256(path.read_bytes()).hexdigest())
        path.unlink()
    return {"times": times, "states": states, "inC": in_c}


print(json.dumps([play(case) for case in json.load(sys.stdin)]))
