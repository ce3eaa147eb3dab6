"""The common clock of a job's ranks, by which the aggregator matches calls without a step."""

from array import array

current = array("q", [0])
"""The tick of this process, which only increases. The C writer reads this buffer, so never rebind it."""
