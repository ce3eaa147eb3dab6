"""One job of hardware.py: starts it with the installed `rankzero`, and reads what it has stored."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

HERE = Path(__file__).parent.absolute()
RANKZERO = [sys.executable, "-m", "rankzero"]
WAIT_S = 420
"""Only a job that hangs takes this long."""


class Job:
    def __init__(self, folder, machine, command, env):
        self.folder, self.machine = folder, machine
        folder.mkdir(parents=True)
        clean = {name: value for name, value in os.environ.items() if not name.startswith("RANKZERO_")}
        (folder / "config.json").write_text("{}")
        self.env = {**clean, "RANKZERO_CONFIG": str(folder / "config.json")}
        own = {"GPUS": machine.gpus, "CUDASIM_DIR": folder, "OMP_NUM_THREADS": 1, "FAULTY": -1, **env}
        with open(folder / "output", "w") as output:
            self.process = subprocess.Popen(
                command,
                cwd=folder,
                env={**self.env, **{name: str(value) for name, value in own.items()}},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    def wait(self):
        return self.process.wait(WAIT_S)

    def expect_success(self):
        code = self.wait()
        assert code == 0, f"exit status {code}"

    def stop(self):
        for number in (signal.SIGTERM, signal.SIGKILL):
            with suppress(ProcessLookupError, subprocess.TimeoutExpired):
                os.killpg(self.process.pid, number)
                self.process.wait(30)

    def output(self):
        return (self.folder / "output").read_text(errors="replace")

    def file(self, name):
        return json.loads((self.folder / name).read_text())

    def ask(self, *words):
        done = subprocess.run([*RANKZERO, *words], cwd=self.folder, env=self.env, capture_output=True)
        assert done.returncode == 0, f"rankzero {words[0]}: {done.stderr.decode()}"
        return done.stdout

    def status(self):
        return json.loads(self.ask("status", "--json"))

    def points(self, *flags):
        return [json.loads(line) for line in self.ask("export", "--points", *flags).splitlines()]

    def findings(self):
        """The simulator computes nothing, so there the checks of values mean nothing."""
        ignored = () if self.machine.computes else ("nonfinite", "drift")
        return [each for each in self.status().get("findings", []) if each["kind"] not in ignored]

    def await_finding(self, kind):
        deadline = time.monotonic() + WAIT_S
        while True:
            has_ended = self.process.poll() is not None
            found = self.findings() if has_ended or (self.folder / "loading").exists() else []
            if any(each["kind"] == kind for each in found):
                return next(each for each in found if each["kind"] == kind)
            assert not has_ended and time.monotonic() < deadline, f"no {kind} finding, but {found}"
            time.sleep(3)


class Jobs:
    """Those of one case."""

    def __init__(self, folder, machine):
        self.folder, self.machine, self.started = folder, machine, []

    def start(self, script, *arguments, flags=(), ranks=1, torchrun=False, **env):
        """With `flags=None`, it runs without rankzero."""
        python = [*self.machine.prefix, sys.executable]
        if torchrun:
            python += ["-m", "torch.distributed.run", "--standalone", "--local-addr=127.0.0.1"]
            python += [f"--nproc-per-node={ranks}"]
        wrapper = [] if flags is None else [*RANKZERO, "run", *flags, "--"]
        return self.command([*wrapper, *python, str(HERE / script), *arguments], RANKS=ranks, **env)

    def command(self, words, **env):
        self.started.append(Job(self.folder / str(len(self.started)), self.machine, words, env))
        return self.started[-1]

    def close(self):
        for job in self.started:
            job.stop()
