"""LightGBM: `lgb.train(…, callbacks=[log_evaluation()])`, also for its scikit-learn classes."""

import socket
from collections.abc import Callable, Mapping
from typing import Any

from ._logger import trainings

__all__ = ["log_evaluation"]

OF_NETWORK = ("local_listen_port", "machines", "num_machines", "time_out")


def log_evaluation(**init: Any) -> Callable[[Any], None]:
    """Returns a callback for LightGBM: `lgb.train(..., callbacks=[log_evaluation()])`.

    Each worker logs the metrics of its own data. Each further training gets a new run, unless it continues
    the last one's booster.

    Args:
        **init: Arguments for `rankzero.init()`, such as `project` and `name`.
    """

    def log(env: Any) -> None:
        # Of `cv`, too: (data, metric, value, whether higher is better, deviation).
        values = {"%s/%s" % (each[0], each[1]): each[2] for each in env.evaluation_result_list or []}
        options = {**_rank_of(env.params), **init}
        if env.iteration == env.begin_iteration:
            run = trainings.begin_boosting(options, env.iteration)
            run.params({name: value for name, value in env.params.items() if name not in OF_NETWORK})
        trainings.log_round(options, values, env.iteration)

    return log


def _rank_of(params: Mapping[str, Any]) -> dict[str, int]:
    """Workers of Dask have no variables that say it: it is the place in the list that LightGBM was given."""
    machines = str(params.get("machines") or "").split(",")
    port = str(params.get("local_listen_port"))
    for rank, machine in enumerate(machines):
        host, _, its_port = machine.rpartition(":")
        if len(machines) > 1 and its_port == port and _is_here(host):
            return {"rank": rank, "world_size": len(machines)}
    return {}


def _is_here(host: str) -> bool:
    with socket.socket() as probe:
        try:
            probe.bind((host, 0))
            return True
        except OSError:
            return False
