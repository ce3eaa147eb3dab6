"""Keeps the CUDA calls of the probe's thread from invalidating a graph that another thread is capturing."""

import sys
from typing import Any

from .._base.interrupts import raise_if_foreign

RELAXED = 2
"""`cudaStreamCaptureModeRelaxed`."""


def devices_in_use(torch: Any) -> list[int]:
    """Any call on another device would create a context, which takes hundreds of megabytes of its memory."""
    return [each for each in range(torch._C._cuda_getDeviceCount()) if torch._C._cuda_hasPrimaryContext(each)]


def relax_this_thread() -> bool:
    """Returns whether this thread may now call CUDA."""
    torch: Any = sys.modules.get("torch")
    try:
        devices = devices_in_use(torch) if torch is not None and torch.cuda.is_initialized() else []
        if not devices:
            return True
        import ctypes

        # The mode is set in the context of the current device, which is device 0 in a new thread.
        torch.cuda.set_device(devices[0])
        name = ("hip" if torch.version.hip else "cuda") + "ThreadExchangeStreamCaptureMode"
        exchange = getattr(ctypes.CDLL(None), name, None) or getattr(ctypes.CDLL(torch._C.__file__), name)
        return bool(exchange(ctypes.byref(ctypes.c_int(RELAXED))) == 0)
    except Exception as error:
        raise_if_foreign(error)
        return False
