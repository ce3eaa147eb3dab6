"""Histograms and confusion matrices of a run, merged over its ranks, as RunReader gives them."""
from typing import List, NamedTuple, Optional


class Histogram(NamedTuple):
    """`counts` and `edges` are what numpy.histogram() returns, and pyplot.stairs() draws."""

    name: str
    step: int
    ranks: List[int]
    """Whose values are in it."""
    counts: List[int]
    edges: List[float]
    """One more than there are counts."""
    nan: int
    inf: int
    """Values that are in no bin."""
    min: Optional[float]
    max: Optional[float]
    """None: no value was finite."""
    sum: float
    squares: float
    """Sum of the squares."""


class Confusion(NamedTuple):
    name: str
    step: int
    ranks: List[int]
    """Whose samples are in it."""
    labels: List[str]
    cells: List[int]
    """Threes: the actual class, the predicted one (places in `labels`), and how often."""

    @property
    def matrix(self) -> List[List[int]]:
        """A row per actual class, a column per predicted one."""
        rows = [[0] * len(self.labels) for _ in self.labels]
        for actual, predicted, count in zip(*(self.cells[at::3] for at in range(3))):
            rows[actual][predicted] = count
        return rows
