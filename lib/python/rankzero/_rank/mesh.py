"""Validates `init(mesh=)` and `define(over=)`. The Node client's twin is lib/logger/values/mesh.ts."""

import math
import operator
import re
from collections.abc import Mapping, Sequence
from typing import Any

from .._base.limits import MESH_DIMENSIONS_MAX, MESH_NAME_MAX
from ..errors import RankzeroError

_EXAMPLE = 'Pass a DeviceMesh, or the size of each dimension, outermost first: mesh={"dp": 4, "tp": 2}.'


def parse_mesh(given: Any, rank: int, world_size: int | None) -> dict[str, Any]:
    """Returns the origin's fields for a dict or a torch DeviceMesh. `world_size` is None for a pool.

    Raises:
        RankzeroError: `USAGE` if the mesh is invalid or does not match the world size.
    """
    if world_size is None:
        raise _usage('cannot be combined with rank="auto"', "Pass a fixed rank and world_size, or omit mesh.")
    # By duck typing, because importing torch takes seconds.
    is_device_mesh = hasattr(given, "mesh_dim_names") and hasattr(given, "get_coordinate")
    if is_device_mesh:
        pairs = _device_mesh_dimensions(given)
    else:
        pairs = list(given.items()) if isinstance(given, Mapping) else []
    if not 0 < len(pairs) <= MESH_DIMENSIONS_MAX:
        raise _usage("must be a dict or a DeviceMesh with 1 to %d dimensions" % MESH_DIMENSIONS_MAX, _EXAMPLE)
    dimensions = [(_name_of(name), _size_of(name, size)) for name, size in pairs]
    ranks = math.prod(size for _, size in dimensions)
    if ranks != world_size:
        sizes = ", ".join("%s=%d" % pair for pair in dimensions)
        remedy = "Include every dimension, so that the product of the sizes equals the world size."
        if is_device_mesh:
            remedy = 'Pass the mesh of all ranks, not a sub-mesh such as mesh["dp"].'
        raise _usage("has %d ranks (%s), but the world size is %d" % (ranks, sizes, world_size), remedy)
    position = _position_in(given, dimensions) if is_device_mesh else rank
    return {"mesh": dimensions, **({} if position == rank else {"meshIndex": position})}


def _device_mesh_dimensions(mesh: Any) -> list[tuple[Any, Any]]:
    names = mesh.mesh_dim_names
    if not names or len(set(names)) != len(names):
        raise _usage(
            "is a DeviceMesh without unique dimension names",
            'Create it with names, such as mesh_dim_names=("dp", "tp").',
        )
    return list(zip(names, mesh.shape))


def _position_in(mesh: Any, dimensions: Sequence[tuple[str, int]]) -> int:
    coordinates = mesh.get_coordinate()
    if coordinates is None:
        raise _usage("is a DeviceMesh that does not contain this process", "Pass this process's own mesh.")
    position = 0
    for coordinate, (_, size) in zip(coordinates, dimensions):
        position = position * size + int(coordinate)
    return position


def _name_of(name: Any) -> str:
    # A name becomes a column name and a command-line argument.
    if isinstance(name, str) and len(name) <= MESH_NAME_MAX and re.fullmatch(r"[A-Za-z][\w.-]*", name, re.A):
        return name
    raise _usage(
        "has the invalid dimension name %s" % repr(name)[:MESH_NAME_MAX],
        "Use up to %d letters, digits, '_', '.' and '-', starting with a letter." % MESH_NAME_MAX,
    )


def _size_of(name: str, size: Any) -> int:
    if hasattr(size, "__index__") and not isinstance(size, bool) and operator.index(size) > 0:
        return operator.index(size)
    raise _usage("has a size for '%s' that is not a positive integer" % name, _EXAMPLE)


def _usage(problem: str, remedy: str) -> RankzeroError:
    return RankzeroError("USAGE", "init(mesh=) " + problem, remedy)


def over_of(given: Any) -> list[str] | None:
    """The `over` argument as a list without duplicates. None if it is not one or more strings."""
    names = list(given) if isinstance(given, (list, tuple, set, frozenset)) else [given]
    is_valid = names and all(isinstance(name, str) for name in names)
    return list(dict.fromkeys(names)) if is_valid else None


def unknown_dimension(metric: str, over: Sequence[str], known: Sequence[str] | None) -> str | None:
    """The warning for a definition that names a dimension that the mesh lacks, or None."""
    for name in over:
        if known is not None and name not in known:
            names = ", ".join(known)
            remedy = "Use a dimension of the mesh: %s." % names if known else "Pass mesh to init()."
            problem = "unknown mesh dimension '%s'" % name[:MESH_NAME_MAX]
            return "define('%s'): %s, so the definition was ignored. %s" % (metric, problem, remedy)
    return None
