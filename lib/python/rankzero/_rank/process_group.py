"""The rank of a process that no variable tells: what is initialised in it already knows.

`torch.multiprocessing.spawn` gives each process its rank as an argument, and `init_process_group` takes it.
Nothing is imported here: what the program has not loaded cannot know. Whatever these libraries raise means
that they do not know either.
"""
import re
import sys
from typing import Any, Callable, Dict, List, Mapping, NamedTuple, Optional, Tuple

from .._base.interrupts import raise_if_foreign
from .._base.limits import WORLD_SIZE_MAX
from .launchers import LOOPBACK


class Known(NamedTuple):
    source: str
    rank: int
    world_size: int
    local_rank: Optional[int]


def ask_initialised() -> Optional[Known]:
    """The first that knows a world of more than one rank, or None. Never raises."""
    for source, module, ask in _SOURCES:
        loaded = sys.modules.get(module)
        if loaded is None:
            continue
        try:
            rank, world, local = ask(loaded)
            if 0 <= rank < world <= WORLD_SIZE_MAX and world > 1:
                return Known(source, int(rank), int(world), None if local is None else int(local))
        except Exception as error:
            raise_if_foreign(error)
            continue
    return None


def with_store_address(env: Mapping[str, str]) -> Dict[str, str]:
    """A copy of `env` in which the address of `init_method="tcp://…"` stands in for an unset MASTER_ADDR.

    A loopback address is left out: such ranks are on one node, where their parent identifies the job.
    """
    if env.get("MASTER_ADDR"):
        return dict(env)
    try:
        # PyTorch has no public accessor. Only a TCPStore has a host, and PrefixStores wrap it.
        store = sys.modules["torch.distributed"].distributed_c10d._get_default_store()
        while hasattr(store, "underlying_store"):
            store = store.underlying_store
        if store.host and not re.fullmatch(LOOPBACK, store.host):
            return {**env, "MASTER_ADDR": store.host, "MASTER_PORT": str(store.port)}
    except Exception as error:
        raise_if_foreign(error)
    return dict(env)


Tuple3 = Tuple[int, int, Optional[int]]
NOBODY: Tuple3 = (0, 0, None)


def _torch(distributed: Any) -> Tuple3:
    if not (distributed.is_available() and distributed.is_initialized()):
        return NOBODY
    return distributed.get_rank(), distributed.get_world_size(), None


def _horovod(basics: Any) -> Tuple3:
    if not basics.is_initialized():
        return NOBODY
    return basics.rank(), basics.size(), basics.local_rank()


def _jax(distributed: Any) -> Tuple3:
    """Its state alone: jax.process_index() would start the devices."""
    state = distributed.global_state
    if state.client is None:
        return NOBODY
    return state.process_id, state.num_processes, None


def _ray(train: Any) -> Tuple3:
    context = train.get_context()
    return context.get_world_rank(), context.get_world_size(), context.get_local_rank()


_SOURCES: List[Tuple[str, str, Callable[[Any], Tuple3]]] = [
    ("torch.distributed", "torch.distributed", _torch),
    ("horovod", "horovod.torch", _horovod),
    ("horovod", "horovod.tensorflow", _horovod),
    ("jax", "jax._src.distributed", _jax),
    ("ray", "ray.train", _ray),
]
