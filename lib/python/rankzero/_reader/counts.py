"""Histograms and confusion matrices of a run, merged over its ranks, as RunReader gives them."""
from typing import NamedTuple


class Histogram(NamedTuple):
    """A histogram, merged over ranks. Draw it with `pyplot.stairs(h.counts, h.edges)`.

    Attributes:
        name: The name of the histogram.
        step: The training step.
        ranks: The ranks that contributed.
        counts: The number of values in each bin.
        edges: The bin edges, one more than there are bins.
        nan: The number of NaN values, which are in no bin.
        inf: The number of infinite values, which are in no bin.
        min: The smallest finite value, or None if there is none.
        max: The largest finite value, or None if there is none.
        sum: The sum of the values.
        squares: The sum of their squares.
    """

    name: str
    step: int
    ranks: list[int]
    counts: list[int]
    edges: list[float]
    nan: int
    inf: int
    min: float | None
    max: float | None
    sum: float
    squares: float


class Confusion(NamedTuple):
    """A confusion matrix, merged over ranks.

    Attributes:
        name: The name of the matrix.
        step: The training step.
        ranks: The ranks that contributed.
        labels: The names of the classes.
        cells: A flat list of triples: true class, predicted class (indexes into `labels`) and count.
    """

    name: str
    step: int
    ranks: list[int]
    labels: list[str]
    cells: list[int]

    @property
    def matrix(self) -> list[list[int]]:
        """The dense matrix, with one row per true class and one column per predicted class."""
        rows = [[0] * len(self.labels) for _ in self.labels]
        for actual, predicted, count in zip(*(self.cells[at::3] for at in range(3))):
            rows[actual][predicted] = count
        return rows
