"""The hooks in PyTorch. They are installed once per process, and do nothing while it has no probe."""

import sys
from contextlib import suppress
from typing import Any, Callable, Optional, Tuple

from .._base.patches import replace
from . import flight_recorder, format
from .gpu import watch_streams
from .imports import when_imported
from .loader_workers import watch_workers
from .patching import FAILED, Patcher, drop_frame
from .probe import Probe
from .training import Training, compiled_step

COLLECTIVES = (
    "_allgather_base",
    "_reduce_scatter_base",
    "all_gather_single",
    "all_gather_single_coalesced",
    "all_to_all_single",
    "allgather",
    "allgather_coalesced",
    "allgather_into_tensor_coalesced",
    "allreduce",
    "allreduce_coalesced",
    "alltoall",
    "alltoall_base",
    "barrier",
    "broadcast",
    "gather",
    "gather_single",
    "monitored_barrier",
    "recv",
    "recv_anysource",
    "reduce",
    "reduce_scatter",
    "reduce_scatter_single",
    "reduce_scatter_single_coalesced",
    "reduce_scatter_tensor_coalesced",
    "scatter",
    "send",
    "_end_coalescing",
)
"""Methods of ProcessGroup in any version. Dynamo recognizes the functions of `torch.distributed` by identity,
so those stay as they are."""
DDP = ("torch.nn.parallel", "DistributedDataParallel")
FSDP = "torch.distributed.fsdp._fully_shard."
GROUP_MODULES = ("torch.distributed", "torch.distributed.distributed_c10d", "torch.distributed.device_mesh")

METHODS = (
    # Check, module, class, method, and the methods of Training that run before and after it.
    ("data", "torch.utils.data.dataloader", "_BaseDataLoaderIter", "__next__", "enter_data", "leave_data"),
    ("timing", "torch.distributed", "Work", "wait", "enter_wait", "leave_wait"),
    ("timing", "torch._C", "Future", "wait", "enter_wait", "leave_wait"),
    ("timing", *DDP, "__init__", "enter_ddp_init", "leave_ddp_init"),
    ("timing", *DDP, "_pre_forward", "enter_ddp", "leave_ddp"),
    ("timing", FSDP + "_fsdp_param_group", "FSDPParamGroup", "wait_for_unshard", "enter_fsdp", None),
    (
        "compilation",
        "torch._dynamo.callback",
        "CompilationCallbackHandler",
        "run_start_callbacks",
        "enter_compile",
        None,
    ),
    (
        "compilation",
        "torch._dynamo.callback",
        "CompilationCallbackHandler",
        "run_end_callbacks",
        "leave_compile",
        None,
    ),
)
STREAM_WAIT = ("enter_stream_wait", "leave_stream_wait")
CUDA_METHODS = (
    # Whatever a library calls to make a stream or the host wait for another stream ends in one of these.
    ("timing", "torch.cuda", "Stream", "wait_event", *STREAM_WAIT),
    ("timing", "torch.cuda", "Stream", "synchronize", *STREAM_WAIT),
    ("timing", "torch.cuda", "Event", "wait", *STREAM_WAIT),
    ("timing", "torch.cuda", "Event", "synchronize", *STREAM_WAIT),
    ("timing", "torch", "_C", "_cuda_synchronize", *STREAM_WAIT),
    ("timing", "torch.cuda", "CUDAGraph", "capture_begin", "enter_capture_begin", "leave_capture_begin"),
    ("timing", "torch.cuda", "CUDAGraph", "capture_end", "enter_capture_end", "leave_capture_end"),
    ("timing", "torch.cuda", "CUDAGraph", "replay", "enter_replay", "leave_replay"),
)
"""Like METHODS. They are wrapped when the process initializes CUDA."""
ACCELERATOR_SYNCHRONIZE = ("timing", "torch", "_C", "_accelerator_synchronizeDevice", *STREAM_WAIT)
WAIT_OPERATORS = ("wait_tensor", "wait_tensors")
"""Where DTensor and compiled graphs wait for their collectives, in the versions that have them."""

Observers = Tuple[Callable[[Any], Optional[Training]], Callable[[Optional[Training], Any], None]]


class TorchHooks:
    def __init__(
        self,
        torch: Any,
        on_group: Callable[[Optional[Tuple[int, int]]], None],
        on_step: Callable[[], None],
        logged_step: Callable[[], int],
    ) -> None:
        """`on_group` and `on_step` may start a probe and attach it. `on_step` is for the first step only."""
        self._torch, self._on_group, self._on_step = torch, on_group, on_step
        self._logged_step = logged_step
        self._training: Optional[Training] = None
        self._has_stepped = self._has_methods = self._has_cuda = False
        self._problem: Optional[Exception] = None
        try:
            self._patcher = Patcher(torch)
            self._watch_optimizers()
            if torch.distributed.is_available():
                self._watch_groups(torch.distributed)
        except Exception as error:
            self._problem = error
        with suppress(Exception):  # A hang then names the DataLoader, but not its worker's line.
            watch_workers()

    def attach(self, probe: Probe) -> None:
        if self._training is not None:
            return
        if self._problem is not None:
            probe.disable("torch", self._problem)
            return
        self._training = Training(self._torch, probe, self._patcher, self._logged_step)
        if not self._has_methods:
            self._has_methods = True
            self._wrap_methods()
        if self._has_cuda:
            self._training.use_cuda()
        probe.fire("torch", self._torch)
        if self._torch.distributed.is_available() and self._torch.distributed.is_initialized():
            probe.counters[format.GROUP] = format.GROUP_READY
            self._announce_group(probe)

    def _announce_group(self, probe: Probe) -> None:
        probe.fire("group")
        with suppress(Exception):
            reason = flight_recorder.why_off(self._torch)
            if reason is not None and self._torch.distributed.get_world_size() > 1:
                probe.disable("flight_recorder", reason)

    def detach(self) -> None:
        self._training, self._has_stepped, compiled_step.optimizer = None, False, None

    def _wrap_methods(self) -> None:
        is_distributed = self._torch.distributed.is_available()
        group = self._torch.distributed.ProcessGroup if is_distributed else None
        collectives = [
            ("timing", "torch.distributed", "ProcessGroup", name, "enter_wait", "leave_wait")
            for name in COLLECTIVES
            if hasattr(group, name)
        ]
        for row in (*METHODS, *collectives):
            if is_distributed or row[0] != "timing":
                self._wrap_method(*row)
        when_imported("torch.distributed._functional_collectives", self._wrap_operators)
        try:
            self._torch.cuda._lazy_call(self._wrap_cuda)
        except Exception as error:
            self._disable("gpu", error)

    def _wrap_operators(self, _: Any) -> None:
        try:
            for name in WAIT_OPERATORS:
                packet = getattr(self._torch.ops._c10d_functional, name, None)
                if packet is not None:
                    self._patcher.surround_operator(
                        packet, *self._observers("timing", "enter_wait", "leave_wait")
                    )
        except Exception as error:
            self._disable("timing", error)

    def _wrap_cuda(self) -> None:
        """An exception would make the initialization of CUDA fail."""
        try:
            self._has_cuda = True
            if self._training is not None:
                self._training.use_cuda()
            for row in CUDA_METHODS:
                self._wrap_method(*row)
            if hasattr(self._torch._C, ACCELERATOR_SYNCHRONIZE[3]):
                self._wrap_method(*ACCELERATOR_SYNCHRONIZE)
            watch_streams(self._torch, self._patcher)
        except Exception as error:
            self._disable("gpu", error)

    def _wrap_method(
        self, check: str, module: str, owner: str, name: str, enter: str, leave: Optional[str]
    ) -> None:
        def install(loaded: Any) -> None:
            try:
                self._patcher.surround(getattr(loaded, owner), name, *self._observers(check, enter, leave))
            except Exception as error:
                self._disable(check, error)

        when_imported(module, install)

    def _observers(self, check: str, enter: str, leave: Optional[str]) -> Observers:
        on_enter, on_leave = getattr(Training, enter), leave and getattr(Training, leave)

        def before(target: Any) -> Optional[Training]:
            training = self._training
            if training is None:
                return None
            try:
                if compiled_step.optimizer is not None:
                    training.after_compiled_step()
                return training if on_enter(training, target) else None
            except Exception as error:
                self._disable(check, error)
                return None

        def after(training: Optional[Training], result: Any) -> None:
            try:
                if on_leave and training is not None and training is self._training:
                    on_leave(training, result)
            except Exception as error:
                self._disable(check, error)

        return before, after

    def _disable(self, check: str, error: Exception) -> None:
        if self._training is not None:
            self._training.probe.disable(check, error)

    def _watch_optimizers(self) -> None:
        is_traced = self._patcher.is_traced

        def after_step(optimizer: Any, args: Any, kwargs: Any) -> None:
            if is_traced():
                compiled_step.optimizer = optimizer
                return
            try:
                if not self._has_stepped:
                    self._on_step()
                    self._has_stepped = True
                if self._training is not None:
                    self._training.after_step(optimizer)
            except Exception as error:
                self._has_stepped = True
                self._disable("timing", error)

        sys.modules["torch.optim.optimizer"].register_optimizer_step_post_hook(
            self._patcher.shield(after_step)
        )

    def _watch_groups(self, dist: Any) -> None:
        init, destroy = dist.init_process_group, dist.destroy_process_group

        def init_process_group(*args: Any, **kwargs: Any) -> Any:
            given = {**dict(zip(("backend", "init_method", "timeout", "world_size", "rank"), args)), **kwargs}
            self._set_group(format.GROUP_JOINING, lambda: (int(given["rank"]), int(given["world_size"])))
            with suppress(Exception):
                flight_recorder.turn_on(self._torch)
            result = FAILED
            try:
                result = init(*args, **kwargs)
                return result
            except BaseException as error:
                drop_frame(error)
                raise
            finally:
                if dist.is_initialized():
                    self._set_group(format.GROUP_READY, lambda: (dist.get_rank(), dist.get_world_size()))
                if result is not FAILED and self._training is not None:
                    self._announce_group(self._training.probe)

        def destroy_process_group(*args: Any, **kwargs: Any) -> Any:
            group = args[0] if args else kwargs.get("group")
            if self._training is not None and (group is None or group is dist.group.WORLD):
                self._training.probe.fire("destroy")
                self._training.probe.counters[format.GROUP] = format.GROUP_DESTROYED
            return destroy(*args, **kwargs)

        for original, wrapper in ((init, init_process_group), (destroy, destroy_process_group)):
            name = wrapper.__name__
            replace(dist, name, wrapper)
            for module in map(sys.modules.get, GROUP_MODULES):
                if getattr(module, name, None) is original:
                    setattr(module, name, wrapper)

    def _set_group(self, state: int, place: Callable[[], Tuple[int, int]]) -> None:
        group = None
        with suppress(Exception):  # The arguments are optional.
            group = place()
        with suppress(Exception):
            self._on_group(group)
        if self._training is not None:
            self._training.probe.counters[format.GROUP] = state
