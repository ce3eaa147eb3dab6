"""An exception that a signal handler raises inside a hook reaches the script, and turns no check off."""

import ast
import signal
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import rankzero
from rankzero._diagnosis import crash, hooks, imports, process_groups, tracebacks
from rankzero._diagnosis.probe import Probe

from .support import ClientTest

PACKAGE = Path(rankzero.__file__).parent


def hook_calls(probe, action):
    """Calls of guarded code, by name. Each runs `action` inside its guard."""
    torch_hooks = hooks.TorchHooks(None, action, action, action)
    torch_hooks._training = SimpleNamespace(probe=probe, after_step=action)

    def fire():
        probe.on("step", action)
        probe.fire("step")

    def patched(owner, name, call):
        with mock.patch.object(owner, name, action):
            call()

    return {
        "event": fire,
        "autograd hook": probe.guarded("gradients", action),
        "optimizer step": lambda: torch_hooks._after_step(None),
        "loader": lambda: patched(
            hooks.Training, "enter_loader", lambda: torch_hooks._observers("loader")[0](None)
        ),
        "process group": lambda: torch_hooks._set_group(0, action),
        "group timeout": lambda: patched(process_groups, "_backends", process_groups.shortest_timeout_ms),
        "record": lambda: patched(probe._files, "append", lambda: probe.emit("note")),
        "import": lambda: imports.when_imported("sys", action),
        "exit": lambda: crash.Crashes(probe).guarded(action),
        "message": lambda: tracebacks._summary(type("Odd", (Exception,), {"__str__": action})()),
    }


def swallows(node):
    if isinstance(node, ast.Name):
        return node.id == "suppress"
    if not isinstance(node, ast.ExceptHandler):
        return False
    last = node.body[-1]
    reraises = isinstance(last, ast.Raise) and last.exc is None
    return not reraises and "raise_if_foreign" not in ast.dump(node)


class Guards(ClientTest):
    def setUp(self):
        super().setUp()
        (self.root / "shm").mkdir()
        self.probe = Probe(str(self.root / "shm"), {"instance": "a" * 32})
        self.addCleanup(self.probe.close)

    def test_the_exception_of_a_signal_handler_propagates(self):
        def on_signal(*_):
            raise TimeoutError("from the handler")

        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, on_signal))
        for name, call in hook_calls(self.probe, lambda *_: signal.raise_signal(signal.SIGUSR1)).items():
            with self.subTest(name), self.assertRaisesRegex(TimeoutError, "from the handler"):
                call()
        self.assertEqual(self.probe.disabled, {})

    def test_the_same_exception_from_a_check_only_turns_it_off(self):
        def fail(*_):
            raise TimeoutError("from the check")

        for call in hook_calls(self.probe, fail).values():
            call()
        self.assertEqual(self.probe.disabled["timing"], "TimeoutError: from the check")

    def test_no_guard_is_left_out(self):
        # The self-test has a process of its own, without a script.
        paths = [path for path in PACKAGE.glob("_diagnosis/*.py") if path.name != "selftest.py"]
        paths += [PACKAGE / "_logger/diagnosis.py", PACKAGE / "_logger/autolog.py"]
        nodes = [(path.name, node) for path in paths for node in ast.walk(ast.parse(path.read_bytes()))]
        self.assertEqual([(name, node.lineno) for name, node in nodes if swallows(node)], [])
