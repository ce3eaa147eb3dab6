"""Models as MLflow 3 logs them: what is known of each, beside its files, which are assets of the run."""

import time
import uuid
from typing import Any, Dict, List, Optional

from mlflow.exceptions import MlflowException
from mlflow.protos.databricks_pb2 import RESOURCE_DOES_NOT_EXIST
from mlflow.store.entities.paged_list import PagedList


class Models:
    """The part of a tracking store that is about logged models. Who logs them knows them."""

    def __init__(self) -> None:
        super().__init__()
        self._models: Dict[str, Any] = {}

    def create_logged_model(
        self,
        experiment_id: str,
        name: Optional[str] = None,
        source_run_id: Optional[str] = None,
        tags: Optional[List[Any]] = None,
        params: Optional[List[Any]] = None,
        model_type: Optional[str] = None,
    ) -> Any:
        from mlflow.entities import LoggedModel, LoggedModelStatus  # MLflow 2 has none.

        key, now = "m-%s" % uuid.uuid4().hex, int(time.time() * 1000)
        self._models[key] = LoggedModel(
            experiment_id=experiment_id,
            model_id=key,
            name=name or key,
            creation_timestamp=now,
            artifact_location="rankzero:/%s/models/%s" % (source_run_id or "", name or key),
            last_updated_timestamp=now,
            source_run_id=source_run_id,
            status=LoggedModelStatus.PENDING,
            tags=tags,
            params=params,
            model_type=model_type,
        )
        return self._models[key]

    def get_logged_model(self, model_id: str, *_: Any, **__: Any) -> Any:
        if model_id not in self._models:
            raise MlflowException(
                "Model '%s' was logged by another process." % model_id, RESOURCE_DOES_NOT_EXIST
            )
        return self._models[model_id]

    def finalize_logged_model(self, model_id: str, status: Any) -> Any:
        model = self.get_logged_model(model_id)
        model.status = status
        return model

    def log_logged_model_params(self, model_id: str, params: List[Any]) -> None:
        self.get_logged_model(model_id).params.update((param.key, param.value) for param in params)

    def set_logged_model_tags(self, model_id: str, tags: List[Any]) -> None:
        self.get_logged_model(model_id).tags.update((tag.key, tag.value) for tag in tags)

    def delete_logged_model_tag(self, model_id: str, key: str) -> None:
        self.get_logged_model(model_id).tags.pop(key, None)

    def delete_logged_model(self, model_id: str) -> None:
        self._models.pop(model_id, None)

    def search_logged_models(self, experiment_ids: List[str], *_: Any, **__: Any) -> Any:
        return PagedList([one for one in self._models.values() if one.experiment_id in experiment_ids], None)

    def log_outputs(self, run_id: str, models: List[Any]) -> None:
        """The model names its run already."""
