"""What log() would not take: counted per metric and per cause, told once per cause.

Nothing here writes anywhere: the logger's thread and its end take the record and the lines away.
"""
from typing import Any, Dict, List, Optional, Sequence, Set, Tuple

CAUSES = {
    "string": ("a string is not a number",
               "Log numbers or booleans; use run.text() or run.params() for strings."),
    "comet text": ("a run's rows have only numbers, so only the Comet backend can keep it",
                   "Log text with log_other() or log_text()."),
    "null": ("None is not a number", "Omit the metric when it has no value."),
    "object": ("it is neither a number nor a scalar", "Log each of its numbers as a separate metric."),
    "partial": ("this rank holds only a part of the DTensor's value",
                "Call full_tensor() on it on every rank, and log the result."),
    "duplicate": ("the call has two values with this name", "Rename the flat key or the nested one."),
    "device": ("the device failed before the value was computed",
               "Check the output for the first device error."),
    "capture": ("a GPU tensor cannot be read during a CUDA graph capture", "Log it after graph.replay()."),
    "threw": ("reading it raised an exception", "Check the value that was passed to log()."),
    "name": ("a name must be a str of 1 to 1,024 characters", "Shorten the name of the metric."),
    "names": ("there are too many distinct metric names",
              "Use a fixed set of names; do not put a step or an ID in a name."),
    "values": ("log() was not given a dict of metrics", "Call run.log({'loss': 0.5}, step=step)."),
    "step": ("a step must be an integer from 0 to 2^53-1", "Pass an integer in that range as step=."),
    "earlier step": ("the metric already has a value at this step or a later one",
                     "As in wandb, steps must increase; use define_metric(step_metric=) for another x axis."),
    "nested": ("too many nested log() calls", "Do not log from item() or __del__."),
    "ended": ("the run has already ended", "Log before run.end(), or call init() to start a new run."),
}
"""Each cause of a refusal: what is wrong with the value, and what to do."""

NOTES = {
    "weight": ("a weight must be one finite number, and not negative; using 1 instead",
               "Pass 0 or a positive number as weight=."),
    "partial weight": ("this rank holds only a part of the DTensor's value; using a weight of 1 instead",
                       "Pass weight=weight.to_local(), or a number."),
    "torch/grad_norm": ("clip_grad_norm_ returned a partial DTensor, so it is not logged automatically",
                        "Call full_tensor() on the norm on every rank, and log the result."),
    "run.summary": ("the value is not stored", "Use a str as the key, and a value below 1 MB."),
    "text": ("the text cannot be serialized and was not logged", "Pass a str to run.text()."),
    "params": ("the parameters cannot be serialized and were not logged",
               "Pass a dict smaller than 1 MB to run.params()."),
    "define": ("the metric definition is invalid and was ignored",
               "Pass a metric name with reduce (mean, sum, min, max, last or rank0), over (mesh "
               "dimensions), merge (last, mean, sum, min or max), best (min or max) or step_metric (a "
               "metric name)."),
    "summary": ("values that the device is still computing are missing",
                "Check the output for the first device error."),
    "state_dict": ("loading this state rewinds by time only", "Free space in the directory of the journals."),
    "set_epoch": ("Comet may get the wrong epoch", "Free space in the directory of the journals."),
    "should_stop": ("the status may not show the stop", "Free space in the directory of the journals."),
    "load_state_dict": (
        "the history is unchanged",
        "Pass what run.state_dict() returned, from this version of rankzero or an earlier one.",
    ),
    "resume": (
        "the call was ignored",
        "Call run.resume(step=) with an integer from 0 to 2^53-1. metrics= takes a glob or a list of globs.",
    ),
    "asset": ("it was not logged",
              "Check that the source is readable and that its name, type and metadata are valid."),
    "artifact": ("it was not logged", "Call run.artifact() with a name and a path, bytes or {'uri': ...}."),
    "use": ("it was not logged", "Call run.use() with a version, such as digits:latest, or a URI."),
    "histogram": ("it was not logged", "Call run.histogram() with a name and numbers."),
    "confusion": ("it was not logged",
                  "Call run.confusion() with a name and the actual and predicted class of each sample."),
    "other": ("it was not logged", "Call run.other(key, value) with a JSON-serializable value."),
    "tags": ("the tags were not logged", "Pass a list of at most 1,000 strings to run.tags()."),
    "name": ("it was not logged", "Pass a str to run.name()."),
    "alert": ("it was not sent", "Pass strings to run.alert(title, text, level)."),
    "full": ("the journal is full, so it was not logged",
             "Run rankzero doctor to check that the agent is running."),
}
"""What is told but is no value: its effect on the session is in the text."""

METRICS_MAX = 1000
"""Metrics counted by name in one report; the rest goes under ''."""
NAME_SHOWN_MAX = 200
VALUE_SHOWN_MAX = 40
UNLOGGED_MAX = 20
WHY_SHOWN_MAX = 1000
TOLD_MAX = 100
"""Reasons that are told."""


class Refusals:
    def __init__(self) -> None:
        self.total = 0
        self._values: Dict[str, int] = {}
        self._causes: Dict[str, int] = {}
        self._told: Set[str] = set()
        self._lines: List[str] = []

    def add(self, cause: str, metric: str, n: int, value: Any) -> None:
        """Counts `n` values of a metric ('' for a whole call). `value` is looked at for one message only."""
        self.total += n
        short = _shorten(metric, NAME_SHOWN_MAX)
        name = short if short in self._values or len(self._values) < METRICS_MAX else ""
        self._values[name] = self._values.get(name, 0) + n
        self._causes[cause] = self._causes.get(cause, 0) + n
        if cause in self._told:
            return
        self._told.add(cause)
        what, remedy = CAUSES[cause]
        where = "log()" if metric == "" else "log() of '%s'" % short
        self._lines.append(
            "%s with %s: %s. The value is dropped; further such values are counted without a warning. %s"
            % (where, _shown(value), what, remedy)
        )

    def note(self, note: str, value: Any) -> None:
        if note in self._told:
            return
        self._told.add(note)
        what, remedy = NOTES[note]
        self._lines.append("%s %s: %s. %s" % (note, _shown(value), what, remedy))

    def fail(self, note: str, why: str) -> None:
        """As `note`, with a reason, which is told each time that it is another."""
        if len(self._told) >= TOLD_MAX:
            return self.note(note, why)
        if note + why not in self._told:
            self._told.add(note + why)
            effect = "no input was recorded" if note == "use" else "it was not logged"
            self._lines.append("%s: %s; %s. Training continues."
                               % (note, _shorten(why, WHY_SHOWN_MAX), effect))

    def placeholder(self, call: str, why: str) -> None:
        """Warns once of each value that is recorded as a placeholder; see values.plain."""
        if why not in self._told and len(self._told) < TOLD_MAX:
            self._told.add(why)
            self._lines.append(placeholder_warning(call, why))

    def warn(self, line: str, kind: str = "") -> None:
        """Warns once about a value that was stored, but not exactly as given; with `kind`, once for all."""
        told = "warned of " + kind if kind else line
        if told not in self._told and len(self._told) < TOLD_MAX:
            self._told.add(told)
            self._lines.append(line)

    def misuse(
        self, call: str, takes: Sequence[str], odd: Sequence[Tuple[str, Any]], missing: Sequence[str]
    ) -> None:
        """Arguments that a method does not have, or that it was not given: counted, told once for each."""
        self._causes["argument"] = self._causes.get("argument", 0) + len(odd) + len(missing)
        it = "It takes %s." % _listed(takes)
        lines = {name: "%s(): %s (%s) is ignored. %s"
                 % (call, _shorten(name, NAME_SHOWN_MAX), _shown(value), it) for name, value in odd}
        lines.update((name, "%s() was called without %s, so it does nothing. %s" % (call, name, it))
                     for name in missing)
        for name, line in lines.items():
            key = "%s(%s)" % (call, name)
            if key not in self._told and len(self._told) < TOLD_MAX:
                self._told.add(key)
                self._lines.append(line)

    def take_lines(self) -> List[str]:
        """The messages not told yet."""
        lines, self._lines = self._lines, []
        return lines

    def report(self) -> Optional[Dict[str, Any]]:
        """The report since the last `written`, or None when there is nothing to report."""
        if not self._causes:
            return None
        return {"values": dict(self._values), "causes": dict(self._causes)}

    def written(self) -> None:
        self._values = {}
        self._causes = {}


def placeholder_warning(call: str, why: str) -> str:
    return "%s: %s. A placeholder is recorded for it; other values are kept." % (
        call, _shorten(why, WHY_SHOWN_MAX))


def _listed(words: Sequence[str]) -> str:
    return " and ".join(part for part in (", ".join(words[:-1]), words[-1]) if part)


def _shorten(text: str, length: int) -> str:
    return text[:length] + "…" if len(text) > length else text


def _shown(value: Any) -> str:
    """A value in a few characters; never runs code of the value."""
    kind = type(value)
    if kind is str:
        return repr(_shorten(value, VALUE_SHOWN_MAX))
    if value is None or kind in (bool, float):
        return repr(value)
    if kind is int:
        return repr(value) if value.bit_length() < 128 else "an int of %d bits" % value.bit_length()
    return "a value of type %s" % _shorten(kind.__name__, VALUE_SHOWN_MAX)
