"""Lets Gloo's worker threads come to rest before the interpreter exits. Run it to install it in this Python.

A worker frees the tensors of a collective after the caller has returned, and needs the GIL for that. If the
interpreter has begun to exit by then, PyTorch aborts with "terminate called without an active exception"
(https://github.com/pytorch/pytorch/pull/179291). On a busy machine, this fails scripts with or without
rankzero. `destroy_process_group()` does not prevent it while a DDP model holds the group.
"""

import atexit
import os
import sys
import time

POLL_S = 0.005
POLLS_MAX = 2000


def is_busy_worker(thread):
    try:
        with open("/proc/self/task/%s/stat" % thread) as file:
            return "gloo_runloop) R" in file.read()
    except OSError:
        return False


def wait_for_workers():
    if "torch.distributed" not in sys.modules or not os.path.isdir("/proc/self/task"):
        return
    for _ in range(POLLS_MAX):
        # Sleeping releases the GIL, which wakes a worker that waits for it.
        time.sleep(POLL_S)
        if not any(map(is_busy_worker, os.listdir("/proc/self/task"))):
            return


def install():
    import shutil
    import sysconfig

    packages = sysconfig.get_paths()["purelib"]
    shutil.copy(__file__, packages)
    with open(os.path.join(packages, "gloo_exit.pth"), "w") as file:
        file.write("import gloo_exit\n")


if __name__ == "__main__":
    install()
else:
    atexit.register(wait_for_workers)
