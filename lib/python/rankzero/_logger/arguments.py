"""Calls that do not fit a method: what it knows of them holds, the rest is told once; none raises."""
import functools
from typing import Any, Callable, Dict, List, Sequence, Tuple, TypeVar, cast

C = TypeVar("C", bound=Callable[..., Any])

LOG_TAKES = ("values", "step", "weight")


def forgiving(call: C) -> C:
    """Makes a method take any arguments; the `_recorder` of its object warns about the odd ones."""
    code = call.__code__
    takes = code.co_varnames[1:code.co_argcount]
    required = len(takes) - len(call.__defaults__ or ())

    @functools.wraps(call)
    def any_call(self: Any, /, *given: Any, **named: Any) -> Any:
        if named or not required <= len(given) <= len(takes):
            named, odd = sort_out(takes, given, named)
            missing = [name for name in takes[:required] if name not in named]
            if odd or missing:
                self._recorder.misused(call.__name__.lstrip("_"), takes, odd, missing)
            if missing:
                return None
            given = ()
        return call(self, *given, **named)

    return cast(C, any_call)


def sort_out(
    takes: Sequence[str], given: Sequence[Any], named: Dict[str, Any]
) -> Tuple[Dict[str, Any], List[Tuple[str, Any]]]:
    """Arguments by name, and those that have no place, each with what to call it."""
    taken = dict(zip(takes, given))
    # Of those beyond the last place the first one tells of all.
    odd: List[Tuple[str, Any]] = [
        ("argument %d" % (len(takes) + 1), each) for each in given[len(takes):len(takes) + 1]
    ]
    for name, value in named.items():
        if name in takes and name not in taken:
            taken[name] = value
        else:
            odd.append((name, value))
    return taken, odd
