"""Experiments of MLflow: each is a project. The directory of runs keeps those that were created.

In: names, ids and tags. Out: entities of MLflow. Invariant: an experiment that a process has created is there
for all others that use the directory, such as the other ranks, before and after its first run.
"""

import json
import os
import time
from collections.abc import Iterator, Sequence
from tempfile import NamedTemporaryFile
from typing import Any, NamedTuple

from mlflow.entities import Experiment, ExperimentTag, LifecycleStage, ViewType
from mlflow.exceptions import MlflowException
from mlflow.protos.databricks_pb2 import RESOURCE_ALREADY_EXISTS, RESOURCE_DOES_NOT_EXIST
from mlflow.store.entities.paged_list import PagedList
from mlflow.utils.search_utils import SearchUtils

from ..._base.settings import is_switched_off
from .events import runs_dir
from .redaction import redacted
from .runs import DEFAULT, experiment_id_of, known_runs

FOLDER = ".experiments"


class Found(NamedTuple):
    """What is known of an experiment."""

    name: str
    tags: dict[str, str]
    created: int


class Experiments:
    """The part of a tracking store that is about experiments."""

    def __init__(self) -> None:
        super().__init__()
        self._experiments: dict[str, Found] = {"0": Found(DEFAULT, {}, now())}
        """Those that this process has heard of."""

    def create_experiment(
        self, name: str, artifact_location: str | None = None, tags: Sequence[Any] | None = None
    ) -> str:
        """Ranks create it at the same time: only who knows of it already is refused."""
        key = experiment_id_of(name)
        if key in self._experiments:
            raise MlflowException("Experiment '%s' already exists." % name, RESOURCE_ALREADY_EXISTS)
        self._keep(key, Found(name, {tag.key: tag.value for tag in tags or []}, now()))
        return key

    def get_experiment(self, experiment_id: str) -> Experiment:
        found = self._find(str(experiment_id))
        if found is None:
            raise MlflowException(
                "Experiment '%s' was not found in the rankzero runs directory."
                % experiment_id, RESOURCE_DOES_NOT_EXIST
            )
        return _entity(str(experiment_id), found)

    def get_experiment_by_name(self, experiment_name: str) -> Experiment | None:
        """None: nobody has created it, and no run has such a project."""
        key = experiment_id_of(experiment_name)
        found = self._find(key)
        return None if found is None else _entity(key, found)

    def search_experiments(
        self,
        view_type: Any = ViewType.ACTIVE_ONLY,
        max_results: int = 1000,
        filter_string: str | None = None,
        order_by: Any = None,
        page_token: str | None = None,
    ) -> Any:
        from mlflow.utils.search_utils import SearchExperimentsUtils as Utils

        known = {**_of_runs(), **{key: _read(key) for key in _kept()}, **self._experiments}
        every = [_entity(key, one) for key, one in known.items() if one is not None]
        active = [] if view_type == ViewType.DELETED_ONLY else every
        ordered = Utils.sort(Utils.filter(active, filter_string), order_by or ["creation_time DESC"])
        return PagedList(*SearchUtils.paginate(ordered, page_token, max_results))

    def set_experiment_tag(self, experiment_id: str, tag: Any) -> None:
        self.get_experiment(experiment_id)
        found = self._experiments[str(experiment_id)]
        self._keep(str(experiment_id), found._replace(tags={**found.tags, tag.key: tag.value}))

    def delete_experiment_tag(self, experiment_id: str, key: str) -> None:
        self.get_experiment(experiment_id)
        found = self._experiments[str(experiment_id)]
        left = {name: value for name, value in found.tags.items() if name != key}
        self._keep(str(experiment_id), found._replace(tags=left))

    def _find(self, key: str) -> Found | None:
        found = self._experiments.get(key) or _read(key) or _of_runs().get(key)
        if found is not None:
            self._experiments[key] = found
        return found

    def _keep(self, key: str, found: Found) -> None:
        self._experiments[key] = found
        if is_switched_off():
            return
        folder = _folder()
        try:
            os.makedirs(folder, exist_ok=True)
            with NamedTemporaryFile("w", dir=folder, suffix=".part", delete=False) as file:
                json.dump(found._replace(tags=redacted(found.tags))._asdict(), file)
            os.replace(file.name, os.path.join(folder, key))
        except OSError:
            pass  # Where nothing can be written, it is an experiment of this process.


def now() -> int:
    return int(time.time() * 1000)


def _folder() -> str:
    return os.path.join(runs_dir(), FOLDER)


def _kept() -> Iterator[str]:
    try:
        return (name for name in os.listdir(_folder()) if name.isdigit())
    except OSError:
        return iter(())


def _read(key: str) -> Found | None:
    try:
        with open(os.path.join(_folder(), key)) as file:
            return Found(**json.load(file))
    except (OSError, ValueError, TypeError):
        return None


def _of_runs() -> dict[str, Found]:
    """Each project of the directory is one, whoever logged its runs."""
    return {
        experiment_id_of(run["project"]): Found(run["project"], {}, run["startedAt"])
        for run in known_runs().values()
        if run["project"]
    }


def _entity(experiment_id: str, found: Found) -> Experiment:
    return Experiment(
        experiment_id=experiment_id,
        name=found.name,
        artifact_location="rankzero:/",
        tags=[ExperimentTag(key, value) for key, value in found.tags.items()],
        lifecycle_stage=LifecycleStage.ACTIVE,
        creation_time=found.created,
        last_update_time=found.created,
    )
