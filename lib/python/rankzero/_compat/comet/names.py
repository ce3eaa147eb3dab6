"""What scripts import from comet_ml beside Experiment; rankzero.comet has all of it."""
from collections.abc import Sequence
from typing import Any


class CometException(Exception):
    """Scripts name it and its subclasses in `except`."""


class ConfusionMatrix:
    """log_confusion_matrix(matrix=…) takes it. It keeps no examples."""

    def __init__(
        self,
        y_true: Any = None,
        y_predicted: Any = None,
        labels: Sequence[str] | None = None,
        matrix: Any = None,
        title: str = "Confusion Matrix",
        row_label: str = "Actual Category",
        column_label: str = "Predicted Category",
        *_: Any,
        **__: Any,
    ) -> None:
        self.labels, self.title, self.row_label, self.column_label = labels, title, row_label, column_label
        self.clear()
        self.given = matrix
        if y_true is not None:
            self.compute_matrix(y_true, y_predicted)

    def clear(self) -> None:
        self.true: list[Any] = []
        self.predicted: list[Any] = []
        self.given = None
        self._is_logged = False

    initialize = clear

    def clear_cache(self) -> None:
        pass

    def need_init(self) -> None:
        """Makes the next `compute_matrix()` begin a new matrix."""
        self._is_logged = True

    def compute_matrix(self, y_true: Any, y_predicted: Any, *_: Any, **__: Any) -> None:
        if self._is_logged or self.given is not None:
            self.clear()
        self.true += list(y_true)
        self.predicted += list(y_predicted)

    def to_json(self) -> dict[str, Any]:
        # Lazy, for a fast start-up.
        from ..._media.confusion import confusion_of
        from ..._media.convert import classes_of

        if self.given is not None:
            rows = [list(row) for row in self.given]
            labels = [str(label) for label in (range(len(rows)) if self.labels is None else self.labels)]
        else:
            counted = confusion_of(classes_of(self.true), classes_of(self.predicted), self.labels)
            labels, cells = counted["labels"], counted["cells"]
            rows = [[0] * len(labels) for _ in labels]
            for row, column, count in zip(cells[::3], cells[1::3], cells[2::3]):
                rows[row][column] = count
        titles = {"title": self.title, "rowLabel": self.row_label, "columnLabel": self.column_label}
        examples = {"maxSamplesPerCell": 25, "sampleMatrix": None, "type": None}
        return {"version": 1, "labels": labels, "matrix": rows, **titles, **examples}

    def display(self, space: int = 4) -> None:
        """Prints the matrix in columns of width `space`."""
        content = self.to_json()
        print("%s (rows: %s; columns: %s)" % (self.title, self.row_label, self.column_label))
        labels = [label[: space - 1] for label in content["labels"]]
        for name, row in zip(["", *labels], [labels, *content["matrix"]]):
            print("".join((" %s" % (cell,)).rjust(space) for cell in (name, *row)))
