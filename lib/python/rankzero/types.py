"""The public face of a run: what init() returns, with rules that hold for every kind of it."""
import types
from typing import Any, Callable, Dict, Iterable, List, Mapping, Optional, Sequence, Tuple, Type, TypeVar

from ._base.messages import say_once
from ._logger.config import Config
from ._logger.summary import Summary
from ._logger.versions import NONE, Artifact

REDUCES = ("mean", "sum", "min", "max", "last", "rank0")

R = TypeVar("R", bound="Run")


class Run:
    """The session as one worker sees it.

    No method but `end` waits for another process, and none raises because of what it is given. All may be
    called from any thread and from signal handlers. What a child process logs with the run of its parent is
    of that run, and of the parent's rank.
    """

    rank: int
    world_size: int
    local_rank: int
    node: str
    """Host name."""

    _config: Optional[Config] = None
    _named: Tuple[Tuple[str, str], ...] = ()
    """Project and name, as far as this process knows them."""

    @property
    def id(self) -> Optional[str]:
        """Run id. Without `rankzero run` it is known about a second after init(): the first reading waits for
        it, for 10 s at most. None: it is not known here.
        """
        return self._known_id()

    @property
    def dir(self) -> Optional[str]:
        """Run directory, on the node of the head. It is known when `id` is."""
        return None

    @property
    def config(self) -> Config:
        """What init() was given as `config`; what is set in it is logged as parameters."""
        if self._config is None:
            self._config = Config(None, self.params)
        return self._config

    @property
    def summary(self) -> Summary:
        """The last value of each metric that this process logged, and in `best` the best ones.

        `run.summary["test/acc"] = 0.93` stores a result with the run: anything that JSON can hold.
        """
        return Summary()

    def log(
        self, values: Mapping[str, Any], step: Optional[int] = None, weight: Optional[float] = None
    ) -> None:
        """Logs one value per metric; what it returned from survives the death of this process.

        `values`: numbers, booleans (0 and 1), and scalar arrays or tensors (anything with `item()`); others
        are counted, told once and left out. `step`: training step, 0 to 2^53-1. Without it the call belongs
        to the current step, that of the last call; where one of its metrics has a value there already, the
        next step begins. The first step is 0, or that of `resume`. `weight`: of these values in the mean over
        ranks, e.g. the samples of this batch. Other arguments are ignored and told once.

        Nested dicts are flattened: `{"val": {"loss": 1}}` logs `val/loss`. A tensor of PyTorch on a GPU and
        an array of JAX are logged as they are now, and not waited for. A partial DTensor is refused.
        """
        raise NotImplementedError

    def params(self, values: Mapping[str, Any]) -> None:
        """Parameters of the experiment; ranks that agree are shown as one."""
        raise NotImplementedError

    def text(self, line: str) -> None:
        """One line of text; over about 1 MiB it is cut and marked."""
        raise NotImplementedError

    def asset(
        self, source: Any, name: Optional[str] = None, type: str = "asset", step: Optional[int] = None,
        metadata: Optional[Mapping[str, Any]] = None,
    ) -> None:
        """A file, or other bytes, of the experiment.

        `source`: a path (str, os.PathLike), bytes, or a reference to what is elsewhere: a dict with `uri`,
        and `size` (bytes) and `sha256` (hex) if they are known; of a `file:` URI they are read. `name`:
        default is the file's, or the last part of the URI. `type`: to the tracker: `image`, `model-element` …
        `step`: default is the current one, if log() was called. `metadata`: anything that JSON can say.

        Takes as long as a copy of the file, and then it is safe here; what cannot be read, or changes
        meanwhile, is told on stderr. Equal ones of several ranks are one.
        """
        raise NotImplementedError

    def image(self, name: str, data: Any, step: Optional[int] = None, caption: Optional[str] = None) -> None:
        """Logs an image.

        Args:
            name: The name of the asset; the file extension is added.
            data: A path, a Pillow image, a figure, or an array or tensor of shape (H, W), (C, H, W) or
                (H, W, C) with 1, 3 or 4 channels. A batch becomes a grid. The value range is inferred.
            step: The step; by default the current one.
            caption: Text that is shown with the image.
        """
        from ._media import media

        about = None if caption is None else {"caption": caption}
        self._show(name, ".png", "image", lambda: media.image_of(data), step, about)

    def figure(self, name: str, figure: Any, step: Optional[int] = None) -> None:
        """Of matplotlib, as a picture; of plotly, as a page that one can move. Also SVG or HTML as text."""
        from ._media import media

        if media.is_page(figure):
            self._show(name, ".html", "html", lambda: media.page_of(figure), step)
        else:
            self.image(name, figure, step)

    def audio(self, name: str, data: Any, rate: int = 44_100, step: Optional[int] = None) -> None:
        """A path, or samples: of 16 bits, or from -1 to 1. `rate`: samples a second."""
        from ._media import media

        self._show(name, ".wav", "audio", lambda: media.audio_of(data, rate), step)

    def table(
        self, name: str, data: Any, columns: Optional[Sequence[Any]] = None, step: Optional[int] = None
    ) -> None:
        """Logs a table as CSV.

        Args:
            name: The name of the asset; `.csv` is added.
            data: A data frame or Series (with its index), rows, a dict per row, a dict of columns, or the
                path of a CSV or TSV file.
            columns: The names of the columns of rows, or the keys to take from dicts.
            step: The step; by default the current one.
        """
        from ._media import media

        self._show(name, ".csv", "table", lambda: media.table_of(data, columns), step)

    def artifact(
        self, name: str, path: Any, type: str = "model", step: Optional[int] = None,
        aliases: Iterable[str] = (), metadata: Optional[Mapping[str, Any]] = None,
        sharded: Optional[bool] = None, policy: str = "mutable",
    ) -> Artifact:
        """A version of a model, a dataset or a checkpoint, from this rank or from all of them.

        `path`: a file or a directory; also bytes, or a reference: a dict with `uri`, and `size` and `sha256`
        if they are known. `step`: ranks that say the same name and step mean the same version. `aliases`:
        names that point to it from now on. `sharded`: every rank gives a part; unset, the files tell, as
        those of torch.distributed.checkpoint and DeepSpeed do.

        `policy`: "mutable" takes a snapshot, so the files may be overwritten or deleted once the call
        returns. "immutable" copies nothing in the call: a file that changes before it is stored is reported
        and makes no version. Another process hashes and stores the files; `wait()` of the result tells when.
        """
        raise NotImplementedError

    def use(self, reference: str) -> Optional[str]:
        """Says what this run reads, and gives the directory with the files of a version.

        `reference`: a version, as `digits:latest`, `digits:3` or `digits`, or a URI. The files are links
        into the store, and can only be read. None: there is no such version, which is told on stderr, or the
        URI is of another machine.
        """
        raise NotImplementedError

    def histogram(self, name: str, values: Any, step: Optional[int] = None) -> None:
        """How values are distributed; those of all ranks are one histogram per step.

        `values`: a list, an array or a tensor, also several of them; or counts and edges, as
        numpy.histogram() returns them. `step`: as in log(). Takes as long as the counting does.
        """
        raise NotImplementedError

    def confusion(
        self, name: str, actual: Any, predicted: Any = None, labels: Optional[Sequence[Any]] = None,
        step: Optional[int] = None,
    ) -> None:
        """Which classes are taken for which; those of all ranks are one matrix per step.

        `actual`, `predicted`: the class of each sample, as a number or a word. Without `predicted`, `actual`
        is a matrix whose rows are the actual classes. `labels`: names of the classes 0, 1, …; default is the
        classes themselves. `step`: as in log().
        """
        raise NotImplementedError

    def html(self, text: str) -> None:
        """The page of the experiment: the newest one holds."""
        raise NotImplementedError

    def other(self, key: str, value: Any) -> None:
        """A fact of the experiment that is no parameter; ranks that agree are shown as one."""
        raise NotImplementedError

    def tags(self, tags: Iterable[str]) -> None:
        raise NotImplementedError

    def name(self, text: str) -> None:
        """Names the experiment; flags and variables do not overrule it."""
        raise NotImplementedError

    def define(self, metric: str, reduce: Optional[str] = None, best: Optional[str] = None) -> None:
        """How a metric is shown; in its name `*` matches any characters.

        `reduce`: over ranks, one of REDUCES; `mean` where nothing is said. `best`: `max` or `min`, which of
        its values from now on is the best one: see `summary`.
        """
        raise NotImplementedError

    def resume(self, step: int) -> None:
        """Declares once that training went back to `step`, which is the current one from then on."""
        raise NotImplementedError

    def end(self) -> None:
        """Says that this worker is done with the run; the next init() begins another.

        Returns at once. What is not safe at the aggregator yet is waited for when the process exits, for at
        most the exit timeout (RANKZERO_EXIT_TIMEOUT, 10 s); under `rankzero run` the supervisor waits for it.
        """
        raise NotImplementedError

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
            say_once("rankzero", str(name), "%s: %s" % (type(error).__name__, error))

    def _leave(self, error: Optional[BaseException]) -> None:
        self.end()

    def _known_id(self) -> Optional[str]:
        """Without a wait."""
        return None

    def _state(self) -> str:
        return "nothing is recorded"

    def _shown(self) -> List[Tuple[str, str]]:
        rank = "%d of %d" % (self.rank, self.world_size)
        known = (("run", self._known_id() or ""), *self._named, ("rank", rank), ("state", self._state()))
        return [(name, text) for name, text in known if text]

    def __repr__(self) -> str:
        return "<rankzero %s>" % ", ".join("%s %s" % each for each in self._shown())

    def _repr_html_(self) -> str:
        from ._reader.charts import charts_html  # Trainers start without them.
        from ._reader.display import facts_html, last_values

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
    """A run that records nothing: in children of a worker, or on Windows."""

    def __init__(
        self, rank: int, world_size: int, local_rank: int, node: str,
        on_end: Optional[Callable[[], None]] = None,
    ) -> None:
        self.rank = rank
        self.world_size = world_size
        self.local_rank = local_rank
        self.node = node
        self._on_end = on_end

    def log(self, /, *_: Any, **__: Any) -> None:
        pass

    def params(self, /, *_: Any, **__: Any) -> None:
        pass

    def text(self, /, *_: Any, **__: Any) -> None:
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

    def name(self, /, *_: Any, **__: Any) -> None:
        pass

    def define(self, /, *_: Any, **__: Any) -> None:
        pass

    def resume(self, /, *_: Any, **__: Any) -> None:
        pass

    def end(self) -> None:
        on_end, self._on_end = self._on_end, None
        if on_end is not None:
            on_end()
