"""The few settings that a trainer needs, read as lib/config does: code, environment, default.

Below `rankzero run` the environment comes before code, for whoever types a flag means this very run.
"""
import os
import re
from typing import Any, Callable, Dict, List, Mapping, NamedTuple, Optional, Tuple

from .bucket_dir import bucket_mount_of, is_bucket_url, local_dir_of
from .limits import EXIT_TIMEOUT_MS, OVERFLOW_CAP_BYTES
from .texts import as_native, path_bytes

Env = Mapping[str, str]

TEXT_LENGTH_MAX = 1024
NOTES_LENGTH_MAX = 10_000
SECONDS_MAX = (2**31 - 1) // 1000
"""What a timer of Node takes: the same value must do for all our programs."""
UNITS = {
    "": 1, "b": 1, "kb": 10**3, "mb": 10**6, "gb": 10**9, "tb": 10**12, "k": 2**10, "m": 2**20, "g": 2**30,
    "t": 2**40, "kib": 2**10, "mib": 2**20, "gib": 2**30, "tib": 2**40,
}


class Settings(NamedTuple):
    project: Optional[str]
    name: Optional[str]
    key: Optional[str]
    group: Optional[str]
    notes: Optional[str]
    tags: List[str]
    """Those of the environment; init() and run.tags() add theirs."""
    dir: str
    exit_timeout_ms: int
    overflow_cap: int
    overruled: List[str]
    """What init() was given and the launch says otherwise, in words."""


def read_text(raw: Any) -> str:
    """A number is taken as it would be in quotes."""
    if isinstance(raw, bool) or not isinstance(raw, (str, int, float)):
        raise ValueError("not a string")
    text = str(raw).strip()
    if text == "":
        raise ValueError("empty")
    if len(text) > TEXT_LENGTH_MAX:
        raise ValueError("longer than %d characters" % TEXT_LENGTH_MAX)
    if re.search(r"[\x00-\x1f\x7f]", text):
        raise ValueError("it contains control characters")
    return text


def read_notes(raw: Any) -> str:
    """As read_text, of several lines if need be."""
    if isinstance(raw, bool) or not isinstance(raw, (str, int, float)):
        raise ValueError("not a string")
    text = str(raw).replace("\r\n", "\n").strip()
    if text == "":
        raise ValueError("empty")
    if len(text) > NOTES_LENGTH_MAX:
        raise ValueError("longer than %d characters" % NOTES_LENGTH_MAX)
    if re.search(r"[\x00-\x08\x0b-\x1f\x7f]", text):
        raise ValueError("it contains control characters")
    return text


def read_list(raw: Any) -> List[str]:
    names = [part.strip() for part in read_text(raw).split(",")]
    return list(dict.fromkeys(name for name in names if name != ""))


def is_url(text: str) -> bool:
    """`gs://bucket/logs` would otherwise become the local folder `gs:`."""
    return "://" in text and re.match(r"[a-zA-Z][a-zA-Z0-9+.-]+://", text) is not None


def read_path(raw: Any) -> str:
    text = read_text(raw)
    if is_url(text):
        raise ValueError("a URL, but only local paths are supported here")
    if text == "~" or text.startswith("~/"):
        text = os.path.expanduser(text)
    return os.path.abspath(text)


def read_runs_dir(raw: Any) -> str:
    """A path, or a bucket as the local directory that stands for it."""
    text = read_text(os.fspath(raw) if isinstance(raw, os.PathLike) else raw)
    if is_bucket_url(text):
        return local_dir_of(text)
    if not is_url(text):
        return read_path(text)
    if text.split(":")[0].lower() in ("gs", "gcs", "az", "abfs", "abfss", "wasb", "wasbs"):
        raise ValueError("Google Cloud Storage and Azure do not support the conditional writes of the S3 "
                         "API, which keep two jobs from overwriting a run")
    raise ValueError("a URL, but only local paths and s3:// are supported")


def read_seconds(raw: Any) -> int:
    """Seconds with an optional fraction, `10`, `10s` or `10 s`, in ms."""
    form = r"([0-9]+(?:\.[0-9]+)?|\.[0-9]+)(?:\s*(?:s|sec|seconds?))?"
    match = re.fullmatch(form, str(raw).strip(), re.IGNORECASE)
    if match is None or float(match.group(1)) > SECONDS_MAX:
        raise ValueError("not a number of seconds up to %d" % SECONDS_MAX)
    return round(float(match.group(1)) * 1000)


def read_bytes(raw: Any) -> int:
    """`4194304`, `4MiB`, `4M` (both binary) or `4MB` (decimal)."""
    match = re.fullmatch(r"([0-9]+(?:\.[0-9]+)?)\s*([a-zA-Z]{0,3})", str(raw).strip())
    unit = UNITS.get(match.group(2).lower()) if match is not None else None
    if match is None or unit is None or float(match.group(1)) * unit >= 2**53:
        raise ValueError("not a size such as 4194304, 4MiB or 4MB")
    return int(float(match.group(1)) * unit)


def _short(value: Any) -> str:
    """Notes may be long: as much of a value as a message has room for."""
    line = re.sub(r"\s+", " ", str(value))
    return line[:100] + "…" if len(line) > 100 else line


class _Finder:
    def __init__(self, code: Mapping[str, Any], env: Env, say: Callable[[str], None]) -> None:
        self._code = code
        self._env = env
        self._say = say
        self._launched = bool(env.get("RANKZERO_RUN") or env.get("RANKZERO_MEETING"))
        self.overruled: List[str] = []

    def find(self, name: str, variables: Tuple[str, ...], read: Callable[[Any], Any], form: str) -> Any:
        """The value of the first source that has a usable one, or None."""
        variable = next((each for each in variables if self._env.get(each)), None)
        sources = [("init(%s=)" % name, self._code.get(name))]
        sources.insert(0 if self._launched else 1, (variable or "", self._env.get(variable or "")))
        found: List[Tuple[str, Any]] = []
        for place, raw in sources:
            if raw is None:
                continue
            try:
                found.append((place, read(raw)))
            except ValueError as error:
                self._say("%s is %s: %s; ignored. Specify it as %s, or omit it."
                          % (place, repr(raw)[:200], error, form))
        if len(found) == 2 and self._launched and found[0][1] != found[1][1]:
            places = (name, _short(found[0][1]), found[0][0], _short(found[1][1]))
            self.overruled.append("%s is '%s' from %s, not '%s'" % places)
        return found[0][1] if found else None


def read_mode(raw: Any) -> str:
    mode = read_text(raw).lower()
    if mode not in ("enabled", "disabled"):
        raise ValueError("not a mode")
    return mode


def is_disabled(mode: Any, env: Env, say: Callable[[str], None]) -> bool:
    """`mode` is the argument of init(), which takes precedence over RANKZERO_MODE."""
    finder = _Finder({"mode": mode}, {"RANKZERO_MODE": env.get("RANKZERO_MODE", "")}, say)
    return bool(finder.find("mode", ("RANKZERO_MODE",), read_mode, "enabled or disabled") == "disabled")


def is_switched_off() -> bool:
    """For what a drop-in does outside a run."""
    return is_disabled(None, os.environ, lambda line: None)


def _shared_directory(path: str, say: Callable[[str], None]) -> str:
    """The directory that Node opens for `path`: it cannot name one that is not valid UTF-8."""
    raw = path_bytes(path)
    text = raw.decode("utf-8", "replace")
    if text.encode("utf-8") != raw:
        say("the path %r is not valid UTF-8, so runs are stored in %s instead. Set RANKZERO_DIR to choose "
            "another directory." % (raw, text))
    return as_native(text)


def _writable(path: str, say: Callable[[str], None]) -> str:
    """Training must not stop, so a bucket mount is replaced by a local directory."""
    driver = bucket_mount_of(path)
    if driver is None:
        return path
    local = os.path.expanduser("~/rankzero")
    if not os.path.isabs(local) or bucket_mount_of(local) is not None:
        local = "/var/tmp/rankzero-runs-%d" % os.getuid()
    say("%s is on a bucket mount (%s), which cannot store a run safely, so runs are stored in %s instead. To "
        "keep them, write to the bucket directly: set RANKZERO_DIR to s3://BUCKET/PREFIX."
        % (path, driver, local))
    return local


def read_settings(code: Dict[str, Any], env: Env, say: Callable[[str], None]) -> Settings:
    finder = _Finder(code, env, say)
    project = ("RANKZERO_PROJECT", "COMET_PROJECT_NAME", "MLFLOW_EXPERIMENT_NAME")
    tags = ("RANKZERO_TAGS", "COMET_START_EXPERIMENT_TAGS")
    exit_timeout = finder.find("exit_timeout", ("RANKZERO_EXIT_TIMEOUT",), read_seconds, "seconds")
    cap = finder.find("overflow_cap", ("RANKZERO_OVERFLOW_CAP",), read_bytes, "bytes")
    given = finder.find("dir", ("RANKZERO_DIR",), read_runs_dir, "a path or s3://BUCKET/PREFIX")
    directory = _writable(given or os.path.abspath("rankzero"), say)
    if is_url(env.get("RANKZERO_SHM_DIR") or ""):
        finder.find("shm_dir", ("RANKZERO_SHM_DIR",), read_path, "a path")
    return Settings(
        project=finder.find("project", project, read_text, "text"),
        name=finder.find("name", ("RANKZERO_NAME", "COMET_START_EXPERIMENT_NAME"), read_text, "text"),
        key=finder.find("key", ("RANKZERO_KEY", "COMET_EXPERIMENT_KEY"), read_text, "text"),
        group=finder.find("group", ("RANKZERO_GROUP",), read_text, "text"),
        notes=finder.find("notes", ("RANKZERO_NOTES",), read_notes, "text"),
        tags=finder.find("tags", tags, read_list, "comma-separated names") or [],
        dir=_shared_directory(directory, say),
        exit_timeout_ms=EXIT_TIMEOUT_MS if exit_timeout is None else exit_timeout,
        overflow_cap=OVERFLOW_CAP_BYTES if cap is None else cap,
        overruled=finder.overruled,
    )
