"""`wandb.plot`. A chart is stored as its table, with metadata that lib/ui/model/core-plot.ts reads."""

from collections import Counter
from collections.abc import Callable, Iterator
from functools import wraps
from itertools import groupby
from typing import Any, NamedTuple

from ..._base.interrupts import is_foreign
from ..shims import Missing, missing, say_once
from .media_types import Table, is_real

PRESETS = {
    "line": ("line", "x", "y", "stroke"),
    "lineseries": ("line", "step", "lineVal", "lineKey"),
    "area-under-curve": ("line", "x", "y", "class"),
    "scatter": ("scatter", "x", "y"),
    "bar": ("bar", "label", "value"),
    "confusion_matrix": ("confusion", "Predicted", "nPredictions", "Actual"),
}
"""For each chart of the real wandb: its kind, and the fields that name its x, y and series."""
RATES = {"xTitle": "False positive rate", "yTitle": "True positive rate"}


class Chart:
    """A chart of the stand-in."""

    def __init__(self, table: Any, kind: str, title: Any, *columns: Any, **titles: Any) -> None:
        self.table = table
        given = {"kind": kind, "title": title, **dict(zip(("x", "y", "series"), columns)), **titles}
        self.plot = {key: str(value) for key, value in given.items() if value is not None}


def plot_of(value: Any) -> dict[str, str] | None:
    """None unless the value is a chart that the dashboard can draw."""
    if not is_real(value, "CustomChart"):
        return value.plot if isinstance(value, Chart) else None
    spec = getattr(value, "spec", value)  # Before wandb 0.19, the chart had these attributes itself.
    owner, _, preset = str(getattr(spec, "spec_name", None) or getattr(spec, "id", "")).partition("/")
    kind, *fields = PRESETS.get(preset.split("/")[0], ("",))
    if owner != "wandb" or not kind:
        return None
    texts = spec.string_fields or {}
    titles = {"xTitle": texts.get("x-axis-title") or texts.get("xname"), "yTitle": texts.get("y-axis-title")}
    return Chart(None, kind, texts.get("title"), *map(spec.fields.get, fields), **titles).plot


def _warn_on_error(make: Callable[..., Chart]) -> Callable[..., Any]:
    @wraps(make)
    def call(*args: Any, split_table: bool = False, **named: Any) -> Any:
        try:
            return make(*args, **named)
        except Exception as error:
            if is_foreign(error):
                raise
            say_once("wandb", "plot.%s" % make.__name__, "the chart is not stored: %s" % error)
            return Missing("plot")

    return call


def _listed(values: Any) -> Any:
    """Arrays and tensors, also inside lists, as plain values."""
    if hasattr(values, "tolist"):
        return values.tolist()
    return [_listed(each) for each in values] if isinstance(values, (list, tuple, range)) else values


class _Counts(NamedTuple):
    """The positives at one threshold."""

    true: int
    false: int


def _per_class(y_true: Any, y_probas: Any, labels: Any, wanted: Any) -> Iterator[tuple[Any, list[_Counts]]]:
    """Each class against the others, from the highest threshold down."""
    truth, scores = _listed(y_true), _listed(y_probas)
    if len(truth) != len(scores):
        raise ValueError("y_true and y_probas differ in length")
    for column, positive in enumerate(sorted(set(truth))):
        if wanted is not None and positive not in wanted:
            continue
        ranked = sorted(((row[column], each == positive) for row, each in zip(scores, truth)), reverse=True)
        counts = [_Counts(0, 0)]
        for _, tied in groupby(ranked, lambda pair: pair[0]):
            hits = Counter(is_hit for _, is_hit in tied)
            counts.append(_Counts(counts[-1].true + hits[True], counts[-1].false + hits[False]))
        yield (labels[positive] if labels is not None and isinstance(positive, int) else positive), counts


class Plot:
    """The functions of `wandb.plot`, with the same arguments. Of any other chart, the table is kept."""

    @_warn_on_error
    def line(self, table: Any, x: str, y: str, stroke: str | None = None, title: str = "") -> Chart:
        return Chart(table, "line", title, x, y, stroke)

    @_warn_on_error
    def scatter(self, table: Any, x: str, y: str, title: str = "") -> Chart:
        return Chart(table, "scatter", title, x, y)

    @_warn_on_error
    def bar(self, table: Any, label: str, value: str, title: str = "") -> Chart:
        return Chart(table, "bar", title, label, value)

    @_warn_on_error
    def line_series(self, xs: Any, ys: Any, keys: Any = None, title: str = "", xname: str = "x") -> Chart:
        xs = _listed(xs)
        rows = [
            [x, "line_%d" % at if keys is None else keys[at], y]
            for at, line in enumerate(_listed(ys))
            for x, y in zip(xs[at] if isinstance(xs[0], list) else xs, line)
        ]
        return Chart(
            Table(["step", "lineKey", "lineVal"], rows),
            "line",
            title,
            "step",
            "lineVal",
            "lineKey",
            xTitle=xname,
        )

    @_warn_on_error
    def roc_curve(
        self,
        y_true: Any,
        y_probas: Any,
        labels: Any = None,
        classes_to_plot: Any = None,
        title: str = "ROC Curve",
    ) -> Chart:
        points = (
            (name, round(false / counts[-1].false, 3), round(true / counts[-1].true, 3))
            for name, counts in _per_class(y_true, y_probas, labels, classes_to_plot)
            for true, false in counts
        )
        return Chart(
            Table(["class", "fpr", "tpr"], list(dict.fromkeys(points))),
            "line",
            title,
            "fpr",
            "tpr",
            "class",
            **RATES,
        )

    @_warn_on_error
    def pr_curve(
        self,
        y_true: Any,
        y_probas: Any,
        labels: Any = None,
        classes_to_plot: Any = None,
        interp_size: int = 21,
        title: str = "Precision-Recall Curve",
    ) -> Chart:
        """Interpolated: the best precision at each recall or above."""
        rows = []
        for name, counts in _per_class(y_true, y_probas, labels, classes_to_plot):
            curve = [
                (true / counts[-1].true, true / (true + false) if false else 1.0) for true, false in counts
            ]
            for least in (at / (interp_size - 1) for at in reversed(range(interp_size))):
                best = max(precision for recall, precision in curve if recall >= least)
                rows.append([name, round(best, 3), round(least, 3)])
        table = Table(["class", "precision", "recall"], rows)
        return Chart(
            table, "line", title, "recall", "precision", "class", xTitle="Recall", yTitle="Precision"
        )

    @_warn_on_error
    def confusion_matrix(
        self,
        probs: Any = None,
        y_true: Any = None,
        preds: Any = None,
        class_names: Any = None,
        title: str = "Confusion Matrix Curve",
    ) -> Chart:
        truth = _listed(y_true)
        preds = _listed(preds) if probs is None else [row.index(max(row)) for row in _listed(probs)]
        found = sorted({*truth, *preds})
        names = (
            {each: "Class_%d" % at for at, each in enumerate(found, 1)}
            if class_names is None
            else dict(enumerate(class_names))
        )
        if len(truth) != len(preds) or not all(each in names for each in found):
            raise ValueError("y_true, the predictions and class_names do not match")
        counts = Counter(zip(truth, preds))
        rows = [[names[actual], names[each], counts[actual, each]] for actual in names for each in names]
        return Chart(
            Table(["Actual", "Predicted", "nPredictions"], rows),
            "confusion",
            title,
            "Predicted",
            "nPredictions",
            "Actual",
        )

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return lambda table=None, *_, **__: (
            table if hasattr(table, "source") else missing("wandb", "plot.%s" % name)
        )
