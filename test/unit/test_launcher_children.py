"""A Python launcher leaves the exit status of a failed rank, under every start method."""

import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest import TestCase

import rankzero
from rankzero._diagnosis import children, format

LAUNCHER = """
import json, multiprocessing, os, sys, time
from rankzero._base.process import pid_namespace
from rankzero._diagnosis import children, format

method, probe = sys.argv[1:]
children.watch_children(os.path.dirname(probe))
rank = multiprocessing.get_context(method).Process(target=os._exit, args=(3,))
rank.start()
with open(os.path.join(probe, format.IDENTITY_FILE), "w") as file:
    json.dump({"pid": rank.pid, "pidns": pid_namespace()}, file)
while rank.is_alive():
    time.sleep(0.01)
"""


class LauncherChildren(TestCase):
    def test_a_launcher_that_only_polls(self):
        env = {**os.environ, "PYTHONPATH": str(Path(rankzero.__file__).parents[1])}
        for method in ("fork", "spawn", "forkserver"):
            with self.subTest(method), tempfile.TemporaryDirectory() as root:
                probe = Path(root, "rank" + format.SUFFIX)
                probe.mkdir()
                subprocess.run([sys.executable, "-c", LAUNCHER, method, probe], env=env, check=True)
                self.assertEqual(json.loads((probe / children.STATUS_FILE).read_text()), {"exit": 3})
