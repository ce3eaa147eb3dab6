"""For scripts written for TensorBoard: `from rankzero.tensorboard import SummaryWriter`, on every rank.

All writers of a process log to one run. Unsupported methods warn once.
"""

from ._compat.tensorboard import take
from ._compat.tensorboard.standin import SummaryWriter

__all__ = ["SummaryWriter", "follow"]


def follow() -> None:
    """Records what the writers of torch and tensorboardX log from now on. They still write event files.

    If one of these packages is not installed, importing it gives this module's `SummaryWriter`.
    """
    take.follow()
