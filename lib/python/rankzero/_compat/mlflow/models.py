"""Logged models of MLflow 3. A record describes each, and its files are assets of a run."""

import uuid
from typing import Any

from mlflow.entities import Metric
from mlflow.store.entities.paged_list import PagedList

from .experiments import now
from .record import MODEL_PREFIX, Record, all_records, record_of
from .redaction import redacted
from .runs import Snapshot
from .unsupported import not_found

PAGE_SIZE = 100
"""Models per page of a search, as in MLflow's own stores."""


class Models:
    """The part of a tracking store that is about logged models."""

    def _model_location(self, experiment_id: str, name: str) -> str:
        """A new artifact URI for the files of a model."""
        raise NotImplementedError

    def create_logged_model(
        self,
        experiment_id: str,
        name: str | None = None,
        source_run_id: str | None = None,
        tags: list[Any] | None = None,
        params: list[Any] | None = None,
        model_type: str | None = None,
    ) -> Any:
        record = record_of(MODEL_PREFIX + uuid.uuid4().hex)
        info = {
            "experiment_id": experiment_id,
            "name": name or record.id,
            "creation_timestamp": now(),
            "last_updated_timestamp": now(),
            "artifact_location": self._model_location(experiment_id, name or record.id),
            "source_run_id": source_run_id,
            "status": "PENDING",
            "model_type": model_type,
        }
        record.write("info", info=info)
        self.set_logged_model_tags(record.id, tags or [])
        inherited = record_of(source_run_id).values["params"] if source_run_id else {}
        redacted({param.key: param.value for param in params or [] if param.key not in inherited})
        for param in params or []:
            # MLflow copies the parameters of the run. Their text must not bypass the removal of secrets.
            place, text = inherited.get(param.key, (None, None))
            if place is not None and text in (None, param.value):
                record.write("params", param.value, key=param.key, place=place)
            else:
                record.write("params", key=param.key, text=param.value)
        return _entity(record, Snapshot())

    def get_logged_model(self, model_id: str, allow_deleted: bool = False) -> Any:
        return _entity(_existing(model_id, allow_deleted), Snapshot())

    def finalize_logged_model(self, model_id: str, status: Any) -> Any:
        _existing(model_id).write("info", info={"status": status.value, "last_updated_timestamp": now()})
        return self.get_logged_model(model_id)

    def log_logged_model_params(self, model_id: str, params: list[Any]) -> None:
        for param in params:
            _existing(model_id).write("params", key=param.key, text=param.value)

    def set_logged_model_tags(self, model_id: str, tags: list[Any]) -> None:
        redacted({tag.key: tag.value for tag in tags})  # One request, whose answers the writes find.
        for tag in tags:
            _existing(model_id).write("tags", key=tag.key, text=tag.value)

    def delete_logged_model_tag(self, model_id: str, key: str) -> None:
        _existing(model_id).write("tags", key=key)

    def delete_logged_model(self, model_id: str) -> None:
        _existing(model_id).write("info", info={"deleted": True})

    def search_logged_models(
        self,
        experiment_ids: list[str],
        filter_string: str | None = None,
        datasets: Any = None,
        max_results: int | None = None,
        order_by: Any = None,
        page_token: str | None = None,
    ) -> Any:
        from mlflow.utils.search_utils import SearchLoggedModelsUtils as Utils  # MLflow 2 has none.

        snapshot = Snapshot()
        models = [
            _entity(record, snapshot)
            for record in all_records(of_models=True)
            if record.info.get("experiment_id") in experiment_ids and "deleted" not in record.info
        ]
        ordered = Utils.sort(Utils.filter_logged_models(models, filter_string, datasets), order_by)
        return PagedList(*Utils.paginate(ordered, page_token, max_results or PAGE_SIZE))

    def log_outputs(self, run_id: str, models: list[Any]) -> None:
        """The model names its run already."""


def score_model(run_id: str, metric: Any) -> None:
    """Attaches a metric to the model that it names."""
    names = ("key", "timestamp", "step", "model_id", "dataset_name", "dataset_digest")
    fields: dict[str, Any] = {name: getattr(metric, name) for name in names}
    fields.update(value=float(metric.value), run_id=run_id)
    record_of(metric.model_id).write("score", metric=fields)


def _existing(model_id: str, allow_deleted: bool = False) -> Record:
    record = record_of(model_id)
    if "artifact_location" not in record.info or ("deleted" in record.info and not allow_deleted):
        raise not_found("Model '%s'" % model_id)
    return record


def _entity(record: Record, snapshot: Snapshot) -> Any:
    from mlflow.entities import LoggedModel, LoggedModelStatus  # MLflow 2 has none.

    info = {name: value for name, value in record.info.items() if name != "deleted"}
    return LoggedModel(
        **{**info, "status": LoggedModelStatus(info["status"])},
        model_id=record.id,
        tags=snapshot.texts(record, "tags", is_new=True),
        params=snapshot.texts(record, "params", is_new=True),
        metrics=[Metric(**fields) for fields in record.scores] or None,
    )
