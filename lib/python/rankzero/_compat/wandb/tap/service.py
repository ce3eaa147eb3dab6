"""Takes the place of the connection to wandb-core: it answers every request at once and starts nothing."""

from collections.abc import Callable
from typing import Any

from ...shims import say_once
from ..session import active
from .patching import find, guarded

CONNECTION = "sdk.lib.service.service_connection"
INTERFACE = "sdk.interface.interface_shared:InterfaceShared"
REQUIRED = (CONNECTION + ":connect_to_service", INTERFACE + "._deliver", "sdk.wandb_setup:singleton")


def warn_no_server(what: str) -> None:
    say_once("wandb", what, "it needs a W&B server and does nothing: use --take wandb+ to log to W&B too")


class Answer:
    """A `MailboxHandle` whose result has arrived."""

    def __init__(self, result: Any) -> None:
        self._result = result

    @property
    def asyncer(self) -> Any:
        return find("sdk.wandb_setup:singleton")().asyncer

    def map(self, function: Callable[[Any], Any]) -> "Answer":
        return Answer(function(self._result))

    def wait_or(self, timeout: float | None = None) -> Any:
        return self._result

    async def wait_async(self, timeout: float | None = None) -> Any:
        return self._result

    def cancel(self, *_: Any) -> None:
        pass

    abandon = cancel


class _Requests:
    """The transport methods of wandb's interface. The hooks have taken the data before it gets here."""

    def _publish(self, record: Any, *_: Any, **__: Any) -> None:
        pass

    def _deliver(self, record: Any) -> Answer:
        result = find("proto.wandb_internal_pb2:Result")()
        if record.HasField("run"):
            result.run_result.run.run_id = record.run.run_id
        return Answer(result)

    async def deliver_async(self, record: Any) -> Answer:
        return self._deliver(record)


class Service:
    """As wandb's `ServiceConnection`."""

    owns_service = True

    def __init__(self, *_: Any, **__: Any) -> None:
        base = find(INTERFACE)
        self._interface = type(base)("LocalInterface", (_Requests, base), {})
        # No run uses the other transport methods that a version may declare.
        self._interface.__abstractmethods__ = frozenset()

    def make_interface(self, *_: Any, **__: Any) -> Any:
        return self._interface()

    inform_init = make_interface

    def inform_attach(self, attach_id: str) -> Any:
        settings = find(":Settings")(mode="offline", run_id=attach_id).to_proto()
        # Older versions ask for the interface separately.
        is_separate = find(CONNECTION + ":ServiceConnection.make_interface") is not None
        return settings if is_separate else (settings, self.make_interface())

    def inform_start(self, *_: Any, **__: Any) -> None:
        pass

    inform_finish = finalize = api_publish = inform_start

    def api_request(self, *_: Any, **__: Any) -> None:
        """wandb handles this error wherever it can continue without its server."""
        warn_no_server("a request to the W&B API")
        failure = find(CONNECTION + ":WandbApiFailedError") or find(":Error")
        raise failure("there is no W&B server under `rankzero run --take wandb`")

    api_init_request = api_request

    def teardown(self, exit_code: int | None) -> None:
        """`wandb.teardown()` ends the runs that are still open."""
        for session in list(active):
            guarded("teardown()", session.finish, exit_code)
