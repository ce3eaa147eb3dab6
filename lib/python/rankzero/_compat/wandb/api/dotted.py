"""wandb joins the keys of a nested metric with dots, and `rankzero.Run.log()` with slashes."""

from collections.abc import Collection


def stored_name(key: object, names: Collection[str]) -> str | None:
    """The name that `key` stands for. An exact match wins, and a slash of the script's own stays a slash."""
    if not isinstance(key, str):
        return None
    if key in names:
        return key
    if "." not in key:
        return None
    dotted = key.replace("/", ".")
    similar = (name for name in names if name.replace("/", ".") == dotted)
    slashes = [at for at, char in enumerate(key) if char == "/"]
    return min((name for name in similar if all(name[at] == "/" for at in slashes)), default=None)
