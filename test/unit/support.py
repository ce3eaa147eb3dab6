"""The base class for tests that open runs. No daemon starts, so the records stay in their journals."""

import json
import os
import struct
import sys
import tempfile
import unittest
import zlib
from pathlib import Path
from unittest import mock

import rankzero
from rankzero._base import messages, process
from rankzero._base.format import Kind
from rankzero._logger import agent, ended_runs
from rankzero._rank import select_run

from ..journal.golden import ring_records


class ClientTest(unittest.TestCase):
    """Gives each test its own environment, working directory and stderr."""

    maxDiff = None

    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.root = Path(directory.name).resolve()
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.root)
        env = {
            "HOME": str(self.root),
            "PATH": str(self.root),
            "RANKZERO_DIR": str(self.root / "runs"),
            "RANKZERO_SHM_DIR": str(self.root / "shm"),
            "RANKZERO_DIAGNOSIS": "0",
        }
        self.use(mock.patch.dict(os.environ, env, clear=True))
        # Otherwise the log of a job's runs would go to the machine's shared memory, and outlive the test.
        self.use(mock.patch.object(process, "SHARED_MEMORY", str(self.root)))
        self.use(mock.patch.object(sys, "argv", ["train.py"]))
        self.use(mock.patch.object(agent.AgentKeeper, "_start"))
        self.use(mock.patch.object(messages, "_told", set()))
        self._capture_stderr()
        self.addCleanup(select_run.forget)
        # No daemon stores these runs, so a later test that reads would wait for them until the timeout.
        self.addCleanup(ended_runs.forget)
        self.addCleanup(rankzero.end)

    def use(self, context):
        """Enters a context, such as a patch, until the test ends."""
        value = context.__enter__()
        self.addCleanup(context.__exit__, None, None, None)
        return value

    def _capture_stderr(self):
        # The client writes to the descriptor, not to sys.stderr.
        saved = os.dup(2)
        self.addCleanup(os.close, saved)
        self.addCleanup(os.dup2, saved, 2)
        with open(self.root / "stderr", "ab") as file:
            os.dup2(file.fileno(), 2)

    def stderr(self):
        """What the client has printed. A run prints its last warnings when it ends."""
        return (self.root / "stderr").read_text(encoding="utf-8")

    def journals(self):
        """The journals of this test, oldest first."""
        found = [Journal(path) for path in self.root.glob("shm/*.jnl")]
        return sorted(found, key=lambda journal: (journal.origin["startedAt"], journal.records[0]["time"]))

    def journal(self):
        """Ends the active run, and returns the only journal."""
        rankzero.end()
        [journal] = self.journals()
        return journal


class Journal:
    """A journal file, decoded by the reader that checks the format's golden file."""

    def __init__(self, path):
        data = path.read_bytes()
        ring_bytes, header_bytes, origin_bytes = struct.unpack_from("<3I", data, 32)
        self.origin = json.loads(data[512 : 512 + origin_bytes])
        self.records = list(ring_records(data, header_bytes, ring_bytes, zlib.crc32(data[16:32])))

    def bodies(self, kind):
        """The JSON records of one `Kind`."""
        return [json.loads(record["body"]) for record in self.records if record["kind"] == kind]

    @property
    def config(self):
        """The config of `init()`."""
        return self.bodies(Kind.open)[0].get("config")

    @property
    def logged(self):
        """The step and the values by name, for each call of `log()`."""
        names = {layout["id"]: layout["names"] for layout in self.bodies(Kind.layout)}
        return [
            (record["step"], dict(zip(names[record["layout"]], record["values"])))
            for record in self.records
            if record["kind"] == Kind.values
        ]

    @property
    def repeated(self):
        """The metrics of which a drop-in has reported several values at one step."""
        return [body["repeatedMetric"] for body in self.bodies(Kind.facts) if "repeatedMetric" in body]

    @property
    def refused(self):
        """The number of refused values by cause."""
        counts = {}
        for body in self.bodies(Kind.refused):
            for cause, count in body["causes"].items():
                counts[cause] = counts.get(cause, 0) + count
        return counts
