"""The part of Comet's REST client that reads and adds results, for the runs of this directory."""

import json
import os
import re
import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from ..._base.interrupts import is_foreign
from ..._base.settings import is_switched_off
from ...errors import RankzeroError
from ...types import Run
from ..shims import Missing, missing, say_once
from . import keys, opening
from .experiment import own_experiment
from .names import CometException
from .settings import chosen_workspace, get_config, url_of

if TYPE_CHECKING:
    from ..stored_runs import StoredRun

Response = dict[str, Any]

_joined: dict[int, tuple[str, Run]] = {}
"""By process ID, the run that was last written to. A loop over experiments keeps only one open."""


@contextmanager
def _reading() -> Iterator[None]:
    """Scripts expect Comet's error from a call that cannot get its answer."""
    try:
        yield
    except (RankzeroError, OSError) as error:
        raise CometException(str(error)) from error


def _stored_runs() -> list["StoredRun"]:
    from ..stored_runs import Listing  # Lazy, for a fast start-up.

    return Listing("comet").runs


class APIExperiment:
    """Reads a local run, and adds metrics, parameters and tags to it without changing its status.

    The reading methods raise `CometException` if the run cannot be read.

    Args:
        api_key: Comet's API key. Ignored under `rankzero run`.
        previous_experiment: The experiment key. If no run has it, calls warn and record nothing.
    """

    def __init__(
        self, api_key: str | None = None, *_: Any, previous_experiment: str | None = None, **more: Any
    ) -> None:
        self.id = self.key = str(previous_experiment or "")
        self._api_key = api_key
        self._found = more.get("_found") or keys.runs_at([self.key])
        self._stored: StoredRun | None = more.get("_stored")
        labels = self._found[-1] if self._found else {}
        self.project_name = labels.get("project")
        self.name = labels.get("name") or self.key[:9]
        workspace = labels.get("cometWorkspace") or chosen_workspace(None) or get_config("comet.workspace")
        self.url = url_of(workspace, self.project_name, self.key)

    def get_name(self) -> str:
        return str(self.name)

    def get_parameters_summary(self, parameter: str | None = None) -> Any:
        """Returns a list of dicts, or the dict of one `parameter`, which is `[]` if it is absent."""
        found = self._read(lambda results, run: results.parameters(run))
        return found if parameter is None else next((one for one in found if one["name"] == parameter), [])

    def get_metrics(self, metric: str | None = None) -> Any:
        """Returns every value of one `metric`, or of all."""
        return self._read(lambda results, run: results.metrics(run, metric))

    def get_metrics_summary(self, metric: str | None = None) -> Any:
        """Returns a list of dicts, or the dict of one `metric`, which is `[]` if it is absent."""
        found = self._read(lambda results, run: results.metric_summaries(run, metric))
        return found if metric is None or not found else found[0]

    def get_asset_list(self, asset_type: str = "all", *_: Any, **__: Any) -> Any:
        """Returns a dict for each asset of the type `asset_type`, or of any type."""
        return self._read(lambda results, run: results.asset_list(run, asset_type))

    def get_asset(self, asset_id: str, return_type: str = "binary", *_: Any, **__: Any) -> Any:
        """Returns the content of an asset.

        Args:
            asset_id: An `assetId` from `get_asset_list()`.
            return_type: `binary`, `text` or `json`.
        """
        if return_type not in ("binary", "text", "json"):
            return missing("comet", "get_asset(return_type=%r)" % return_type)

        def read(results: Any, run: "StoredRun") -> Any:
            with open(results.asset_path(run, asset_id), "rb") as file:
                content = file.read()
            if return_type == "json":
                return json.loads(content)
            return content.decode("utf-8", "replace") if return_type == "text" else content

        return self._read(read)

    def _read(self, read: Callable[[Any, "StoredRun"], Any]) -> Any:
        from . import results  # Lazy, for a fast start-up.

        if is_switched_off():
            return missing("comet", "APIExperiment's reading, while logging is disabled")
        running = own_experiment()
        is_own = running is not None and running._has_key(self.key)
        directory = self._found[-1]["dir"] if self._found else None
        if _joined.get(os.getpid(), ("",))[0] == directory:
            _leave()  # What was added becomes readable.
            self._stored = None
        with _reading():
            if self._stored is None or is_own:
                self._stored = next((one for one in _stored_runs() if one.listed["dir"] == directory), None)
            if self._stored is None:
                raise CometException("Experiment %s is not stored here. Check RANKZERO_DIR." % self.key)
            return read(results, self._stored)

    def log_metric(self, metric: str, value: Any, *args: Any, **options: Any) -> Response:
        return self.log_metrics({str(metric): value}, *args, **options)

    def log_metrics(
        self,
        metric_dict: Mapping[str, Any],
        step: int | None = None,
        epoch: int | None = None,
        *_: Any,
        **__: Any,
    ) -> Response:
        more = {} if epoch is None else {"epoch": epoch}
        return self._write(lambda run: run.log({**more, **metric_dict}, step=step))

    def log_parameter(self, parameter: str, value: Any, *_: Any, **__: Any) -> Response:
        return self.log_parameters({str(parameter): value})[0]

    def log_parameters(self, param_dict: Mapping[str, Any], *_: Any, **__: Any) -> list[Response]:
        return [self._write(lambda run: run.params(param_dict))]

    def log_other(self, key: Any, value: Any, *_: Any, **__: Any) -> Response:
        return self._write(lambda run: run.other(str(key), value))

    def add_tag(self, tag: str) -> Response:
        return self.add_tags([tag])

    def add_tags(self, tags: list[str]) -> Response:
        return self._write(lambda run: run.tags([str(tag) for tag in tags]))

    def end(self) -> None:
        _leave()

    def _write(self, write: Callable[[Run], Any]) -> Response:
        try:
            if not is_switched_off():
                write(self._run())
        except Exception as error:
            if is_foreign(error):
                raise
            say_once("comet", "APIExperiment " + self.key, "values are not recorded: %s" % error)
        return {}

    def _run(self) -> Run:
        running = own_experiment()
        if running is not None and running._run is not None and running._has_key(self.key):
            return running._run
        if not self._found:
            raise LookupError("no local run has this key. Check previous_experiment and RANKZERO_DIR")
        if len({one["project"] for one in self._found}) > 1:
            raise LookupError("several projects have this key. Use API().get_experiment() with the project")
        found, pid = self._found[-1], os.getpid()
        self._stored = None
        if pid not in _joined or _joined[pid][0] != found["dir"]:
            _leave()
            _joined[pid] = found["dir"], opening.join_run(found["key"], found["project"], self._api_key)
        return _joined[pid][1]

    def __getattr__(self, name: str) -> Any:
        return missing("comet", name if name.startswith("__") else "APIExperiment." + name)


def _leave() -> None:
    if os.getpid() in _joined:
        _joined.pop(os.getpid())[1].end()


def _slug(project: str) -> str:
    """Comet's spelling of a project name, by which analysis scripts know it."""
    return re.sub(r"[\W_]+", "-", str(project).lower()).strip("-")


class API(Missing):
    """Finds and lists local runs. Its other methods would need Comet's server, so they warn and do nothing.

    Args:
        api_key: Comet's API key. Ignored under `rankzero run`.
    """

    def __init__(self, api_key: str | None = None, *_: Any, **__: Any) -> None:
        super().__init__("comet.API")
        self._api_key = api_key

    def get_experiment_by_key(self, experiment_key: str) -> Any:
        return self._experiment(experiment_key, keys.runs_at([experiment_key]))

    get_experiment_by_id = get_experiment_by_key

    def get_experiments(
        self, workspace: Any = None, project_name: str | None = None, pattern: str | None = None
    ) -> Any:
        """Lists experiments, oldest first. Raises `CometException` if the runs cannot be read.

        Args:
            workspace: Ignored.
            project_name: The project. Defaults to all.
            pattern: A regular expression for the start of the key or the name.
        """
        if is_switched_off():
            return missing("comet", "API lists, while logging is disabled")
        with _reading():
            runs = _stored_runs()
            if project_name is not None:
                runs = [one for one in runs if _slug(one.listed["project"]) == _slug(project_name)]
                if not runs:
                    why = "the runs directory has no runs of it, so the list is empty. Check RANKZERO_DIR"
                    say_once("comet", "project %s" % project_name, why)
            newest = {(one.listed["project"], one.key): one for one in runs}
            shown = [one for one in runs if not one.listed.get("archived")]
            found = [self._listed(one, newest[one.listed["project"], one.key] is not one) for one in shown]
        return [one for one in found if re.match(pattern or "", one.key) or re.match(pattern or "", one.name)]

    def _listed(self, run: "StoredRun", is_replaced: bool) -> APIExperiment:
        # By its run key, init() would find the newer run.
        labels = {**run._labels, **run.listed, "key": run.reader.id if is_replaced else run.key}
        key = keys.experiment_key_of({**run._labels, "key": run.key})
        return APIExperiment(self._api_key, previous_experiment=key, _found=[labels], _stored=run)

    def download_experiment_asset(self, experiment_key: str, asset_id: str, output_path: str) -> None:
        """Copies an asset to a file. Raises `CometException` if that fails.

        Args:
            experiment_key: The key of its experiment.
            asset_id: An `assetId` from `get_asset_list()`.
            output_path: The path of the copy.
        """
        experiment = APIExperiment(self._api_key, previous_experiment=experiment_key)
        experiment._read(lambda results, run: shutil.copyfile(results.asset_path(run, asset_id), output_path))

    def get_experiment(self, workspace: str, project_name: str, experiment: str) -> Any:
        by_key = [one for one in keys.runs_at([experiment]) if one["project"] == project_name]
        return self._experiment(experiment, by_key or keys.runs_at([workspace, project_name, experiment]))

    def get(self, workspace: Any = None, project_name: Any = None, experiment: Any = None) -> Any:
        path = "/".join(str(part) for part in (workspace, project_name, experiment) if part).split("/", 2)
        if len(path) == 3:
            return self.get_experiment(*path)
        if len(path) == 2 or is_switched_off():
            return self.get_experiments(*path)
        if not path[0]:
            return [os.environ.get("COMET_WORKSPACE") or "local"]
        with _reading():
            return list(dict.fromkeys(one.listed["project"] for one in _stored_runs()))

    def _experiment(self, wanted: str, found: list[keys.Summary]) -> Any:
        """Not None for an unknown one, which may exist in Comet: the script's next call would raise."""
        running = own_experiment()
        if not found and running is not None and running._has_key(str(wanted)):
            return APIExperiment(self._api_key, previous_experiment=wanted)  # It is on another node.
        if len({one["key"] for one in found}) != 1:
            why = "%d local runs match, so calls on it do nothing. Pass a key, and check RANKZERO_DIR"
            say_once("comet", "experiment %s" % wanted, why % len(found))
            return Missing("comet.APIExperiment")
        key = keys.experiment_key_of(found[-1])
        return APIExperiment(self._api_key, previous_experiment=key, _found=found)

    def __getattr__(self, name: str) -> Any:
        return missing("comet", name if name.startswith("__") else "API." + name)
