"""The public attributes of comet_ml.Experiment that have no effect here, but may be read."""

from typing import Any, Dict

_SWITCHES = """
    auto_histogram_activation_logging auto_histogram_gradient_logging auto_histogram_tensorboard_logging
    auto_histogram_weight_logging auto_log_co2 auto_metric_logging auto_param_logging disabled_monkey_patching
    is_github log_env_cpu log_env_details log_env_disk log_env_gpu log_env_host log_env_network
    log_git_metadata log_git_patch log_graph parse_args streamer_wait_completed_and_closed
"""
_OF_A_CONNECTION = """
    artifact_name_max_length asset_name_max_length asset_upload_limit connection distributed_node_identifier
    filename focus_link image_name_max_length initial_data_logger_thread logger main_thread_id
    model_register_synchronizer model_upload_synchronizer optimizer project_id rest_api_client run_id streamer
    system_metrics_thread tmpdir upload_api_asset_url_prefix upload_api_image_url_prefix upload_limit
    upload_web_asset_url_prefix upload_web_image_url_prefix video_upload_limit
"""
_MAPPINGS = "config deprecated_params feature_toggles points_3d_upload_limits rpc_callbacks"
_SETS = "autolog_metrics_ignore autolog_others_ignore autolog_parameters_ignore"


def inert_attributes() -> Dict[str, Any]:
    return {
        **dict.fromkeys(_SWITCHES.split(), False),
        **dict.fromkeys(_OF_A_CONNECTION.split()),
        **{name: {} for name in _MAPPINGS.split()},
        **{name: set() for name in _SETS.split()},
        "auto_histogram_epoch_rate": 1,
        "auto_metric_step_rate": 10,
        "display_summary_level": 0,
        "figure_counter": 0,
    }
