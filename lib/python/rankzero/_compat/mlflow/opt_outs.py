"""What a script keeps from MLflow, as lib/record/destination.ts takes it."""

import os
import sys
from types import FrameType

VARIABLE = "MLFLOW_ENABLE_SYSTEM_METRICS_LOGGING"
"""`mlflow.disable_system_metrics_logging()` sets it too."""


def opt_outs() -> dict[str, list[str]]:
    """To be called while a run is created. As in MLflow, the argument overrides the variable."""
    wanted = _argument_of_start_run("log_system_metrics")
    is_off = os.environ.get(VARIABLE, "").lower() in ("false", "0") if wanted is None else not wanted
    return {"mlflowOff": ["system_metrics"]} if is_off else {}


def _argument_of_start_run(name: str) -> object:
    """MLflow does not pass it to the store."""
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        if frame.f_code.co_name == "start_run" and frame.f_globals["__name__"] == "mlflow.tracking.fluent":
            return frame.f_locals.get(name)
        frame = frame.f_back
    return None
