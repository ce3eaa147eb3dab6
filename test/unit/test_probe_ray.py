"""What a probe records of the calls with which Ray Train ends a worker. Real Ray is in test/frameworks."""

import sys
from types import ModuleType
from unittest import mock

from rankzero._diagnosis import crash

from .support import ClientTest


class RayWorker(ClientTest):
    def records_after(self, calls):
        probe = mock.Mock(is_closed=False, step=7)
        modules, functions = {}, {}
        for (module, name, _), call in zip(crash.RAY_CALLS, ("raise", "shut down")):
            modules[module] = ModuleType(module)
            setattr(modules[module], name, lambda *_, **__: "result")
            functions[call] = modules[module], name
        with (
            mock.patch.dict(sys.modules, modules),
            mock.patch.object(crash, "_current", crash.Crashes(probe)),
        ):
            crash._watch_ray()
            crash._watch_ray()
            for call in calls:
                try:
                    raise ValueError("bad batch")
                except ValueError as error:
                    self.assertEqual(getattr(*functions[call])(error, option=True), "result")
        return [args[0] for args, _ in probe.emit.call_args_list]

    def test_an_exception_counts_only_before_the_shutdown(self):
        for calls, expected in [
            (["shut down"], ["released"]),
            (["raise", "shut down"], ["crash", "released"]),
            (["shut down", "raise"], ["released"]),
        ]:
            with self.subTest(calls):
                self.assertEqual(self.records_after(calls), expected)
