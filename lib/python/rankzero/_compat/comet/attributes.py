"""The public attributes of comet_ml.Experiment that have no effect here, but may be read."""

import sys
import threading
import time
from typing import Any

from ..shims import Missing

_SWITCHES = """
    auto_histogram_activation_logging auto_histogram_gradient_logging auto_histogram_tensorboard_logging
    auto_histogram_weight_logging auto_log_co2 auto_metric_logging auto_param_logging disabled_monkey_patching
    is_github log_git_patch log_graph parse_args streamer_wait_completed_and_closed
    comet_start_sourced customer_error_reported user_provided_experiment_key
"""
_UNSET = """
    artifact_name_max_length asset_name_max_length customer_error_message distributed_node_identifier
    image_name_max_length logger offline_archive_name_suffix offline_zip_uploader optimizer stop_time
    system_metrics_thread upload_api_asset_url_prefix upload_api_image_url_prefix upload_web_asset_url_prefix
    upload_web_image_url_prefix
"""
_OF_A_CONNECTION = """
    connection initial_data_logger_thread model_register_synchronizer model_upload_synchronizer
    rest_api_client streamer
"""
_MAPPINGS = "config deprecated_params feature_toggles points_3d_upload_limits rpc_callbacks"
_SETS = "autolog_metrics_ignore autolog_others_ignore autolog_parameters_ignore"


def inert_attributes() -> dict[str, Any]:
    return {
        **dict.fromkeys(_SWITCHES.split(), False),
        **dict.fromkeys(_UNSET.split()),
        **dict.fromkeys(("focus_link", "project_id", "run_id", "resume_strategy"), ""),
        **dict.fromkeys(("asset_upload_limit", "upload_limit", "video_upload_limit"), 2**31),
        **{name: Missing("comet.Experiment." + name) for name in _OF_A_CONNECTION.split()},
        **{name: {} for name in _MAPPINGS.split()},
        **{name: set() for name in _SETS.split()},
        "auto_histogram_epoch_rate": 1,
        "auto_metric_step_rate": 10,
        "display_summary_level": 0,
        "figure_counter": 0,
        "filename": sys.argv[0] if sys.argv else "",
        "main_thread_id": threading.get_ident(),
        "start_time": int(1000 * time.time()),
    }


def inert_result(method: str) -> Any:
    """What an unsupported method returns, so that a script can unpack or index it."""
    results = {
        "clean": True,
        "stop_early": False,
        "create_embedding_image": (Missing("comet.Image"), ""),
        **{name: {"api": "", "web": "", "assetId": ""} for name in ("log_embedding", "log_points_3d")},
    }
    return results.get(method)
