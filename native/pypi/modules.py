"""What the bundle is made of: packages of npm, in the versions of package-lock.json, and no others.

Those of the checkout are taken where they are these; else npm brings them into a folder of the build.
"""
import json
import os
import subprocess
from typing import Any, NamedTuple

FOR_BUILDING = ("rolldown", "preact", "@preact/signals", "uplot", "@platformatic/kafka")
"""The bundler, and what it puts into the dashboard and the Kafka client. An npm installation needs none."""


class Node(NamedTuple):
    program: str
    npm: list[str]
    """How npm is called."""


def provide(root: str, folder: str, node: Node) -> str:
    """Returns the node_modules folder that has them. `folder` is the build's own."""
    with open(os.path.join(root, "package-lock.json"), encoding="utf-8") as file:
        lock = json.load(file)
    needed = closure(lock["packages"])
    own = os.path.join(root, "node_modules")
    if _has(own, needed):
        return own
    versions = {name: needed["node_modules/" + name]["version"] for name in _wanted(lock["packages"])}
    top = {"name": "rankzero-wheel", "version": "0.0.0", "private": True, "dependencies": versions}
    _write(os.path.join(folder, "package.json"), top)
    _write(os.path.join(folder, "package-lock.json"), {
        "name": top["name"], "version": top["version"], "lockfileVersion": lock["lockfileVersion"],
        "requires": True, "packages": {"": top, **needed},
    })
    # Their scripts would compile what is not used here. Node's folder is first: npm starts `node`.
    path = os.pathsep.join([os.path.dirname(node.program), os.environ.get("PATH", os.defpath)])
    install = ["ci", "--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund"]
    subprocess.run([*node.npm, *install], cwd=folder, check=True, env={**os.environ, "PATH": path})
    return os.path.join(folder, "node_modules")


def _wanted(packages: dict[str, Any]) -> list[str]:
    own = packages[""]
    return [*own["dependencies"], *own.get("optionalDependencies", {}), *FOR_BUILDING]


def closure(packages: dict[str, Any]) -> dict[str, Any]:
    """The part of a lock file that the dependencies of the product and the bundler lead to."""
    found: dict[str, Any] = {}
    waiting = ["node_modules/" + name for name in _wanted(packages)]
    while waiting:
        path = waiting.pop()
        if path in found:
            continue
        found[path] = package = {name: value for name, value in packages[path].items() if name != "dev"}
        for name in {**package.get("dependencies", {}), **package.get("optionalDependencies", {})}:
            place = _place(name, path, packages)
            if place is not None:
                waiting.append(place)
    return {path: found[path] for path in sorted(found)}


def _place(name: str, above: str, packages: dict[str, Any]) -> str | None:
    """As Node looks for it: in the package that asks, else in those around it."""
    while True:
        path = "%snode_modules/%s" % (above + "/" if above else "", name)
        if path in packages:
            return path
        if not above:
            return None
        above = above.rpartition("node_modules/")[0].rstrip("/")


def _has(modules: str, needed: dict[str, Any]) -> bool:
    """Whether they are there, in these versions; of those for one system, npm has installed what fits."""
    for path, package in needed.items():
        try:
            with open(os.path.join(os.path.dirname(modules), path, "package.json"), encoding="utf-8") as file:
                if json.load(file)["version"] != package["version"]:
                    return False
        except FileNotFoundError:
            if not package.get("optional"):
                return False
    return True


def _write(path: str, value: Any) -> None:
    with open(path, "w", encoding="utf-8") as file:
        json.dump(value, file, indent=2)
