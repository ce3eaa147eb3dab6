"""The interface of a run. `_logger/worker_run.py` implements it."""
import types
from typing import Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, SupportsFloat, Tuple
from typing import Type, TypeVar, Union

from ._base.messages import say_once
from ._logger.config import Config
from ._logger.run_name import RunName
from ._logger.stopping import StopFlag, should_stop
from ._logger.summary import Summary
from ._logger.versions import NONE, Artifact

MERGES = ("last", "mean", "sum", "min", "max")
REDUCES = ("mean", "sum", "min", "max", "last", "rank0")

R = TypeVar("R", bound="Run")


class Run:
    """A run, as seen by one process. `init()` returns it, and a `with` block ends it on exit.

    Only `should_stop` waits for other ranks. The other methods warn on stderr instead of raising when an
    argument is invalid, and are safe to call from any thread and from signal handlers. What a child process
    logs with its parent's run counts for the parent's rank.

    Attributes:
        rank: The rank of this process within its role. With `rank="auto"`, it is always 0.
        world_size: The number of ranks in the role. With `rank="auto"`, it is always 1.
        role: The role of this process, or `default`.
        key: The key that this run was given, or None. Every node has it at once, as for a checkpoint.
        resumed: Whether this process continues a run that existed before its launch.
        last_step: The highest step that the script had logged in this role before this launch, or None. It is
            the same on all ranks, and can be later than the last checkpoint.
        local_rank: The rank within this node.
        node: The host name.
    """
    rank: int
    world_size: int
    local_rank: int
    node: str
    role: str = "default"
    key: Optional[str] = None
    resumed: bool = False
    last_step: Optional[int] = None

    _first_step = 0
    """Where calls without a step begin."""
    _on_restore: Callable[[Callable[[], int]], None] | None = None
    """A framework has loaded an earlier state. A drop-in that counts steps gets a lookup of the next one."""
    _parent_dir: Optional[str] = None
    """Of a new fork: the directory of the run that it was copied from."""
    _counts_rows = False
    """The steps are a tracker's row numbers, which say nothing about the training's step."""
    _config: Optional[Config] = None
    _where: Any = None
    """Its `select_run.Where`, if this process has opened it as a rank."""
    _call: Any = None
    """The `trials.Call` of `init()` that started it."""
    _given: Optional[str] = None
    """Its arguments as JSON, until a warning has said that later ones are ignored."""
    _named: Tuple[Tuple[str, str], ...] = ()
    """Project and name, as far as this process knows them."""
    _display_name = ""
    _is_anonymous = False
    """A `SummaryWriter` has started it, so the next `init()` describes it."""

    @property
    def id(self) -> Optional[str]:
        """The run ID, or None if this process cannot learn it.

        Without `rankzero run`, it is assigned about a second after `init()`. The first access waits for it,
        for at most 10 s.
        """
        return self._known_id()

    @property
    def dir(self) -> Optional[str]:
        """The run directory on the head node. Known when `id` is. If disabled, a temporary directory."""
        return None

    @property
    def name(self) -> RunName:
        """The name that this process has given or inherited, as a string. It is empty if there is none.

        To rename the run, call `run.name("new")` or assign to it. This overrides flags and environment
        variables. Pass `str(run.name)` to libraries that test for the exact type, such as OmegaConf.
        """
        name = RunName(self._known_name())
        name._run = self
        return name

    @name.setter
    def name(self, text: str) -> None:
        self.name(text)

    @property
    def config(self) -> Config:
        """The `config` passed to `init()`. Values assigned to it are logged as hyperparameters."""
        if self._config is None:
            self._config = Config(None, self.params)
        return self._config

    @property
    def summary(self) -> Summary:
        """The last value of each metric that this process logged. Assign to it to store a result."""
        return Summary()

    def log(
        self, values: Mapping[str, Any], step: Optional[int] = None, weight: Optional[SupportsFloat] = None
    ) -> None:
        """Logs one value per metric. Once the call returns, the values survive a crash of this process.

        A PyTorch tensor on a GPU or a JAX array is recorded without waiting for the device, and is safe once
        it has arrived. Values that are not numbers, and partial DTensors, are dropped, counted and reported
        once. Unknown arguments are ignored with a warning.

        Args:
            values: Metric names and their values: numbers, booleans, or scalar arrays and tensors. Nested
                dicts are flattened: `{"val": {"loss": 1}}` logs `val/loss`.
            step: The training step, from 0 to 2^53-1. By default, the step of the previous call, or the next
                step if one of these metrics already has a value there. The first step is 0, the one
                after `last_step`, or the one passed to `resume`. With several ranks, a call without a step
                is stored at the step of the same call on the lowest rank that makes it.
            weight: The weight of these values in the mean over ranks, such as the number of tokens. It may be
                a tensor, like a value. With 0, the mean excludes them. Defaults to 1.
        """
        raise NotImplementedError

    def params(self, values: Mapping[str, Any]) -> None:
        """Logs hyperparameters. Values on which the ranks agree are shown once.

        Args:
            values: Names and values, in any form that `init(config=)` accepts.
        """
        raise NotImplementedError

    def text(self, line: str) -> None:
        """Logs one line of text.

        Args:
            line: The text. Beyond about 1 MiB it is truncated and marked as such.
        """
        raise NotImplementedError

    def alert(self, title: str, text: str = "", level: str = "info", wait: float = 60) -> None:
        """Raises an alert, which is listed among the findings, printed on stderr and sent to the webhook.

        Ranks that raise the same title and level within a minute share one alert.

        Args:
            title: A short, constant description. Put values that change into `text`.
            text: Details. The text of the first rank is shown.
            level: `info`, `warning` or `error`.
            wait: Seconds during which repeats of this title and level are dropped and counted.
        """
        raise NotImplementedError

    def asset(
        self, source: Any, name: Optional[str] = None, type: str = "asset", step: Optional[int] = None,
        metadata: Optional[Mapping[str, Any]] = None,
    ) -> None:
        """Attaches a file to the run. For versioned files, use `artifact`.

        The file is copied before the call returns. If it is unreadable or changes during the copy, a warning
        is printed. Identical assets from several ranks are stored once.

        Args:
            source: A path, bytes, or a reference to external data: a dict with `uri`, and optionally `size`
                in bytes and `sha256` in hex. For a `file:` URI, both are read from the file.
            name: The name of the asset. Defaults to the file name, or the last part of the URI.
            type: The asset type that trackers receive, such as `image` or `model-element`.
            step: The training step. Defaults to the current step, if there is one.
            metadata: Any JSON-serializable mapping.
        """
        raise NotImplementedError

    def image(self, name: str, data: Any, step: Optional[int] = None, caption: Optional[str] = None) -> None:
        """Logs an image.

        Args:
            name: The name of the asset. The file extension is added.
            data: A path, a Pillow image, a figure, or an array or tensor of shape (H, W), (C, H, W) or
                (H, W, C) with 1, 3 or 4 channels. A batch becomes a grid. The value range is inferred.
            step: The training step. Defaults to the current step.
            caption: Text that is shown with the image.
        """
        from ._media import media

        about = None if caption is None else {"caption": caption}
        self._show(name, ".png", "image", lambda: media.image_of(data), step, about)

    def figure(self, name: str, figure: Any, step: Optional[int] = None) -> None:
        """Logs a Matplotlib figure as an image, or a Plotly figure as an interactive HTML page.

        Args:
            name: The name of the asset. The file extension is added.
            figure: The figure, or a string of SVG or HTML.
            step: The training step. Defaults to the current step.
        """
        from ._media import media

        if media.is_page(figure):
            self._show(name, ".html", "html", lambda: media.page_of(figure), step)
        else:
            self.image(name, figure, step)

    def audio(self, name: str, data: Any, rate: int = 44_100, step: Optional[int] = None) -> None:
        """Logs an audio clip.

        Args:
            name: The name of the asset. The file extension is added.
            data: A path, or the samples of one clip with up to 8 channels, as integers or as floats from -1
                to 1.
            rate: The sample rate in Hz.
            step: The training step. Defaults to the current step.
        """
        from ._media import media

        self._show(name, ".wav", "audio", lambda: media.audio_of(data, rate), step)

    def video(self, name: str, file: Any, step: Optional[int] = None, caption: Optional[str] = None) -> None:
        """Logs a video, which the dashboard plays.

        Args:
            name: The name of the asset. The file extension is added.
            file: The path or bytes of an MP4, WebM or GIF file, or an `io.BytesIO` that holds one.
            step: The training step. Defaults to the current step.
            caption: Text that is shown with the video.
        """
        from ._media import media

        about = None if caption is None else {"caption": caption}
        self._show(name, "", "video", lambda: media.video_of(file), step, about)

    def table(
        self, name: str, data: Any, columns: Optional[Sequence[Any]] = None, step: Optional[int] = None
    ) -> None:
        """Logs a table as CSV.

        Args:
            name: The name of the asset. `.csv` is added.
            data: A data frame or Series (with its index), rows, a dict per row, a dict of columns, or the
                path of a CSV or TSV file.
            columns: The column names for rows, or the keys to take from dicts.
            step: The training step. Defaults to the current step.
        """
        from ._media import media

        self._show(name, ".csv", "table", lambda: media.table_of(data, columns), step)

    def artifact(
        self, name: str, path: Any, type: str = "model", step: Optional[int] = None,
        aliases: Iterable[str] = (), metadata: Optional[Mapping[str, Any]] = None,
        sharded: Optional[bool] = None, policy: str = "mutable",
    ) -> Artifact:
        """Logs a new version of a model, dataset or checkpoint, from one rank or from all.

        Another process hashes and stores the files in the background.

        Args:
            name: The name of the artifact. Its versions are addressed as `name:3`.
            path: A file, a directory, bytes, or a reference: a dict with `uri`, and optionally `size` and
                `sha256`.
            type: The kind of artifact, such as `model` or `dataset`.
            step: The training step. Ranks that pass the same name and step contribute to the same version.
            aliases: Aliases to move to this version, such as `best`.
            metadata: Any JSON-serializable mapping.
            sharded: Whether every rank contributes a part. By default it is detected from the files, as for
                `torch.distributed.checkpoint` and DeepSpeed.
            policy: `"mutable"` takes a snapshot, so the files may be overwritten or deleted once the call
                returns. `"immutable"` copies nothing during the call; a file that changes before it is stored
                is reported, and no version is created.

        Returns:
            A handle whose `wait()` blocks until the version is stored.
        """
        raise NotImplementedError

    def use(self, reference: str) -> Optional[str]:
        """Records that this run reads an artifact version or a URI, and returns its local path.

        It waits for the complete versions of that name that the run has logged earlier on this node.

        Args:
            reference: A version, such as `digits`, `digits:3` or `digits:latest`, or a URI. `digits` and
                `digits:latest` mean this run's newest version if it has logged one, or else the
                project's.

        Returns:
            A directory of read-only links into the store, or the path of a `file:` URI. None for a remote
            URI, or, with a warning, if the version does not exist.

        Raises:
            RankzeroError: The version is damaged, or could not be found or fetched for a minute.
        """
        raise NotImplementedError

    def histogram(self, name: str, values: Any, step: Optional[int] = None) -> None:
        """Logs a histogram. The histograms of all ranks are merged into one per step.

        The values are counted during the call.

        Args:
            name: The name of the histogram.
            values: A list, array or tensor, several of them, or the `(counts, edges)` of `numpy.histogram`.
            step: The training step, inferred as in `log`.
        """
        raise NotImplementedError

    def confusion(
        self, name: str, actual: Any, predicted: Any = None, labels: Optional[Sequence[Any]] = None,
        step: Optional[int] = None,
    ) -> None:
        """Logs a confusion matrix. The matrices of all ranks are summed into one per step.

        Args:
            name: The name of the matrix.
            actual: The true class of each sample, as a number or a string. Without `predicted`, a matrix with
                one row per true class.
            predicted: The predicted class of each sample.
            labels: Display names for the classes 0, 1 and so on. Defaults to the classes themselves.
            step: The training step, inferred as in `log`.
        """
        raise NotImplementedError

    def html(self, text: str) -> None:
        """Sets the HTML page of the run, replacing any earlier one.

        Args:
            text: The HTML source.
        """
        raise NotImplementedError

    def other(self, key: str, value: Any) -> None:
        """Logs metadata that is not a hyperparameter. Values on which the ranks agree are shown once.

        Args:
            key: The name of the entry.
            value: Any JSON-serializable value.
        """
        raise NotImplementedError

    def tags(self, tags: Iterable[str]) -> None:
        """Adds tags to the run.

        Args:
            tags: The tags, or a single tag.
        """
        raise NotImplementedError

    def _name(self, text: str) -> None:
        """Records a new name."""
        raise NotImplementedError

    def define(
        self, metric: str, reduce: Optional[str] = None, best: Optional[str] = None,
        over: Union[str, Sequence[str], None] = None, merge: Optional[str] = None,
        step_metric: Optional[str] = None, rate: bool = False,
    ) -> None:
        """Sets how a metric is reduced over ranks and within a step, its best value and its x axis.

        Args:
            metric: The name of the metric. `*` matches any characters.
            reduce: `mean` (the default), `sum`, `min`, `max`, `last` or `rank0`.
            best: `min` or `max`. The best value from this call on is kept in `run.summary.best`.
            over: One or more dimensions of `init(mesh=...)` that `reduce` applies to. Values are averaged
                over the other dimensions.
            merge: How to combine several values that this process logs in one step from now on: `last` (the
                default), `mean`, `sum`, `min` or `max`.
            step_metric: The name of the metric to plot this one against, such as `epoch`. Values keep their
                steps. `_step` selects the step again.
            rate: Whether the metric is a count, such as tokens. It is then summed over ranks and within a
                step, and yields the series `<metric>/total` and `<metric>/per_s`.
        """
        raise NotImplementedError

    def _declare(self, metric: str, **fields: Any) -> None:
        """Writes the fields of a `define` record that only integrations have."""

    def state_dict(self) -> Dict[str, str]:
        """Returns the current moment of the run, to save in a checkpoint.

        The moment includes values that are still on a device. The call changes no value and waits for
        nothing, and a call on one rank is enough. The result has one key and an opaque string.
        """
        raise NotImplementedError

    def load_state_dict(self, state_dict: Mapping[str, str]) -> None:
        """Rewinds every metric, histogram and image of this role to the moment of a state.

        The rewind applies once training continues: at the next optimizer step or, in a process without a
        PyTorch optimizer, once the training's metrics are logged at two steps. Evaluations of the state stay.
        Calls without a step continue from the state. A call on one rank is enough. A state of another run or
        role changes nothing, and prints one line.

        Args:
            state_dict: What `state_dict()` returned, on any rank.
        """
        raise NotImplementedError

    def _extend_state(self, state: Mapping[str, str]) -> None:
        """Moves the moment of a state that this process took to now, for trainers that log after saving."""

    def resume(self, step: int, metrics: Union[str, Sequence[str], None] = None) -> None:
        """Declares that training restarts from a checkpoint that has no `state_dict()`.

        What the ranks of this role logged after `step` is superseded, and so are the values of `step` once it
        is logged again. A call on one rank is enough.

        Args:
            step: The step from which training continues. It becomes the current step.
            metrics: Names or globs of the metrics that `step` refers to; all others are left unchanged. By
                default it refers to the metrics of one step counter, such as batches or epochs.
        """
        raise NotImplementedError

    def should_stop(self, agree: Optional[Callable[[bool], Any]] = None) -> bool:
        """Returns whether the job was asked to stop. Every rank must call it at the same steps.

        This is a collective, also in a disabled or ended run, so all ranks get the same result.

        Args:
            agree: Returns whether its argument is true on any rank. Defaults to an all-reduce over the
                default group of `torch.distributed`, if that is initialized. A single process needs none.
        """
        return should_stop(self._stop_flag(), self.world_size, agree)

    def end(self) -> None:
        """Ends the run for this process. The next `init()` starts a new run.

        It does not wait for delivery. At exit, the process waits up to `RANKZERO_EXIT_TIMEOUT` (10 s) for
        undelivered data; under `rankzero run`, the supervisor waits instead. If an exception is propagating,
        as in a `finally` block, the run is marked as failed.
        """
        raise NotImplementedError

    def finish(self) -> None:
        """An alias of `end()`."""
        self.end()

    def _show(
        self, name: str, suffix: str, kind: str, make: Callable[[], Any], step: Optional[int],
        about: Any = None,
    ) -> None:
        from ._media.media import named

        try:
            source = make()
            full = named(str(name), source, kind, suffix)
            self.asset(source, name=full, type=kind, step=step, metadata=about)
        except Exception as error:
            why = str(error) or type(error).__name__
            if isinstance(error, MemoryError):
                why = "there is not enough memory to convert it; store a large file with run.asset()"
            say_once("rankzero", str(name), "%s: %s" % (type(error).__name__, why))
            self._note_unlogged(str(name), why)

    def _note_unlogged(self, name: str, why: str) -> None:
        """Lists a refused file in the run's status."""

    def _note_repeated(self, name: str) -> None:
        """Reports that a drop-in got several values of `name` at one step."""

    def _refuse(self, cause: str, values: Mapping[str, Any]) -> None:
        """Counts and reports values that a drop-in does not store. `cause` is one of `refusals.CAUSES`."""

    def _set_interrupted(self, is_interrupted: Callable[[], bool]) -> None:
        """Whether SIGTERM has stopped the training, in a framework that then exits with 0."""

    def _stop_flag(self) -> Optional[StopFlag]:
        return None

    def _leave(self, error: Optional[BaseException]) -> None:
        self.end()

    def _known_id(self) -> Optional[str]:
        """Without a wait."""
        return None

    def _known_name(self) -> str:
        return self._display_name

    def _move_to(self, step: int) -> None:
        """Calls without a step continue at `step`, or at the next one that is free."""

    def _reserve(self, names: Sequence[str], step: Optional[int]) -> None:
        """Counts steps as a `log()` of these metrics would, but records nothing."""

    def _state(self) -> str:
        return "nothing is recorded"

    def _shown(self) -> List[Tuple[str, str]]:
        rank = "%d of %d" % (self.rank, self.world_size)
        known = (("run", self._known_id() or ""), *self._named, ("rank", rank), ("state", self._state()))
        return [(name, text) for name, text in known if text]

    def __repr__(self) -> str:
        return "<rankzero %s>" % ", ".join("%s %s" % each for each in self._shown())

    def _await_stored(self) -> None:
        """After `end()`, waits briefly until the run directory has the values of this process."""

    def _repr_html_(self) -> str:
        from ._reader.charts import charts_html  # Trainers start without them.
        from ._reader.display import facts_html, last_values

        self._await_stored()
        facts = facts_html([*self._shown(), *last_values(self.summary.items())])
        return facts if self._known_id() is None else facts + charts_html(str(self.dir))

    def __enter__(self: R) -> R:
        return self

    def __exit__(
        self,
        kind: Optional[Type[BaseException]],
        error: Optional[BaseException],
        traceback: Optional[types.TracebackType],
    ) -> None:
        self._leave(error)

    # Within a process, a copy of a run is the run itself. _logger/start.py defines how a run is pickled.

    def __copy__(self: R) -> R:
        return self

    def __deepcopy__(self: R, memo: Dict[int, Any]) -> R:
        return self


class SilentRun(Run):
    """A run that records nothing: disabled, on Windows, or unpickled without a logging parent."""

    def __init__(
        self, rank: int, world_size: int, local_rank: int, node: str,
        on_end: Optional[Callable[[], None]] = None,
    ) -> None:
        self.rank = rank
        self.world_size = world_size
        self.local_rank = local_rank
        self.node = node
        self._on_end = on_end
        self._has_ended = False

    def log(self, /, *_: Any, **__: Any) -> None:
        pass

    def params(self, /, *_: Any, **__: Any) -> None:
        pass

    def text(self, /, *_: Any, **__: Any) -> None:
        pass

    def alert(self, /, *_: Any, **__: Any) -> None:
        pass

    def asset(self, /, *_: Any, **__: Any) -> None:
        pass

    def artifact(self, /, *_: Any, **__: Any) -> Artifact:
        return NONE

    def use(self, /, *_: Any, **__: Any) -> Optional[str]:
        return None

    def histogram(self, /, *_: Any, **__: Any) -> None:
        pass

    def confusion(self, /, *_: Any, **__: Any) -> None:
        pass

    def html(self, /, *_: Any, **__: Any) -> None:
        pass

    def other(self, /, *_: Any, **__: Any) -> None:
        pass

    def tags(self, /, *_: Any, **__: Any) -> None:
        pass

    def _name(self, /, *_: Any, **__: Any) -> None:
        pass

    def define(self, /, *_: Any, **__: Any) -> None:
        pass

    def resume(self, /, *_: Any, **__: Any) -> None:
        pass

    def state_dict(self) -> Dict[str, str]:
        return {"rankzero": ""}

    def load_state_dict(self, /, *_: Any, **__: Any) -> None:
        pass

    def end(self) -> None:
        on_end, self._on_end, self._has_ended = self._on_end, None, True
        if on_end is not None:
            on_end()
