"""A device for PyTorch that computes when a test says so: `slow`, in the place of a GPU.

Its tensors are torch's own, and reach torch's dispatcher as those of a GPU do. Work on them is queued; it is
done by `run()`, by an event that somebody waits for, or by item(), which is counted as a stop.
"""
import threading

import torch
from torch.utils.backend_registration import _setup_privateuseone_for_python_backend

stops = 0
"""How often somebody waited for the whole queue."""
waits = 0
"""How often somebody waited for an event that was not there yet."""
stacks = 0
broken = None
"""An exception: the device has failed, and each look at it raises this."""
hangs = False
"""Nothing is done any more, and who waits for it is told so by an exception."""
captures = False
"""As while a CUDA graph is recorded."""
others = 0
"""Questions of threads that are not the main one. They would break a CUDA graph that is recorded."""
on_wait = None
"""Called once, by who waits for an event."""

_queue = []
_done = 0
_begun = 0
_values = {}
_lock = threading.RLock()


def _enqueue(work):
    global _begun
    with _lock:
        _queue.append(work)
        _begun += 1


def run(until=None):
    """Does all that is queued, or all up to a place in the queue."""
    global _done
    if hangs:
        raise RuntimeError("it hangs: this wait would never end")
    with _lock:
        while _queue and (until is None or _done < until):
            _queue.pop(0)()
            _done += 1


class Event:
    at = None

    def record(self, stream):
        assert stream == "the stream of slow:0", stream
        self.at = _begun

    def query(self):
        global others
        others += threading.current_thread() is not threading.main_thread()
        if broken is not None:
            raise broken
        return _done >= self.at

    def synchronize(self):
        global waits, on_wait
        call, on_wait = on_wait, None
        if call is not None:
            call()
        if not self.query():
            waits += 1
            run(self.at)


class _Module:
    Event = Event
    current_stream = staticmethod(lambda device: "the stream of %s" % device)
    is_current_stream_capturing = staticmethod(lambda: captures)
    is_initialized = is_available = staticmethod(lambda: True)
    _is_in_bad_fork = staticmethod(lambda: False)
    current_device = staticmethod(lambda: 0)
    device_count = staticmethod(lambda: 1)
    get_amp_supported_dtype = staticmethod(lambda: [])
    manual_seed_all = staticmethod(lambda seed: None)


_setup_privateuseone_for_python_backend("slow", _Module())


def _key(value):
    return value.untyped_storage()._cdata


def tensor(number, dtype=torch.float64):
    """A scalar of the device, which computes it: its value is there when the work before it is done."""
    made = torch._C._acc.create_empty_tensor([], dtype)
    _kept.append(made)
    _enqueue(lambda: _values.__setitem__(_key(made), number))
    return made


_kept = []


def _on(name):
    return torch.library.impl("aten::" + name, "privateuseone")


@_on("_copy_from")
def _copy_from(self, made, non_blocking=False):
    _enqueue(lambda: made.copy_(torch.tensor(_values[_key(self)], dtype=self.dtype)))
    if not non_blocking:
        _stop()
    return made


@_on("stack")
def _stack(parts, dim=0):
    global stacks
    stacks += 1
    made = torch._C._acc.create_empty_tensor([len(parts)], parts[0].dtype)
    _kept.append(made)
    _enqueue(lambda: _values.__setitem__(_key(made), [_values[_key(part)] for part in parts]))
    return made


def _without_pinned_memory(*size, pin_memory=False, **options):
    return _empty(*size, **options)


_empty, torch.empty = torch.empty, _without_pinned_memory


@_on("zero_")
def _zero(self):
    _enqueue(lambda: _values.__setitem__(_key(self), 0.0))
    return self


@_on("_local_scalar_dense")
def _item(self):
    _stop()
    return _values[_key(self)]


def _stop():
    global stops
    stops += 1
    if broken is not None:
        raise broken
    run()
