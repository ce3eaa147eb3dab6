"""Builds what a release publishes, from the tag of this version: the npm package, and wheels for all systems.

`npm run release`; with `-- --check` it only says whether a release could be built. It publishes nothing: it
prints the commands that do.
"""
import hashlib
import json
import os
import re
import subprocess
import sys
import tarfile
import tempfile
import venv
from glob import glob
from io import BytesIO

from .archive import write_wheel
from .backend import ROOT, find_node
from .contents import Build, version_of
from .targets import TARGETS

OUT = os.path.join(ROOT, ".cache", "release")
TOOLS = ["ziglang==0.17.1", "twine==7.0.0", "patchelf==0.19.3.0"]


def main(arguments: list[str]) -> int:
    wrong = complaints(ROOT)
    for line in wrong:
        print("release: %s" % line, file=sys.stderr)
    if wrong:
        return 1
    version = version_of(ROOT)
    if arguments == ["--check"]:
        print("release: %s can be built" % version)
        return 0
    python = _tools()
    if os.path.realpath(sys.prefix) != os.path.realpath(os.path.join(OUT, "tools")):
        # Zig is a package there.
        return subprocess.run([python, "-m", __spec__.name, *arguments], check=False).returncode
    folder = os.path.join(OUT, version)
    os.makedirs(folder, exist_ok=True)
    for path in glob(os.path.join(folder, "*")):
        os.remove(path)
    with tempfile.TemporaryDirectory(prefix="rankzero-release-") as checkout:
        _check_out("v" + version, checkout)
        npm = _npm_package(checkout, folder)
        wheels = _wheels(checkout, folder)
    subprocess.run([python, "-m", "twine", "check", "--strict", *wheels], check=True)
    _try_out(folder, version)
    _sums(folder, [npm, *wheels])
    print("\nAll is in %s. To publish it:\n" % folder)
    print("  git push origin v%s" % version)
    print("  npm publish %s" % npm)
    print("  %s -m twine upload %s" % (python, os.path.join(folder, "*.whl")))
    return 0


def complaints(root: str) -> list[str]:
    """Why nothing can be released from this checkout."""
    version = version_of(root)
    found = ["%s has version %s, package.json has %s" % (path, other, version)
             for path, other in versions(root).items() if other != version]
    changes = _git(root, "status", "--porcelain")
    if changes:
        found.append("the checkout has changes that are not committed: %s" % ", ".join(changes.split("\n")))
    tag = "v" + version
    if tag not in _git(root, "tag", "--points-at", "HEAD").split("\n"):
        found.append("this commit has no tag %s: check that out, or make it with git tag -a %s" % (tag, tag))
    # test/setup/all.js writes this file, for the tree that it has tested.
    tree = _git(root, "rev-parse", "HEAD^{tree}")
    if not os.path.exists(os.path.join(root, ".cache", "test-all", "passed-" + tree)):
        found.append("the full test suite has not passed on this commit: run npm run test:all -- --release")
    return found


def versions(root: str) -> dict[str, str]:
    """All places that must say the version again, since who reads them cannot ask package.json."""
    def read(path: str) -> str:
        with open(os.path.join(root, path), encoding="utf-8") as file:
            return file.read()

    def version_in(path: str) -> str:
        match = re.search(r"^(?:__version__|export const VERSION) = .(.*).$", read(path), re.MULTILINE)
        return match.group(1) if match else "none"

    clients = ("lib/python/rankzero/_base/version.py", "lib/base/package.ts")
    return {
        "package-lock.json": json.loads(read("package-lock.json"))["packages"][""]["version"],
        **{path: version_in(path) for path in clients},
    }


def _git(root: str, *arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], cwd=root, text=True).strip()


def _tools() -> str:
    """The Python of an environment that has them."""
    folder = os.path.join(OUT, "tools")
    python = os.path.join(folder, "bin", "python")
    if not os.path.exists(python):
        venv.create(folder, with_pip=True)
    subprocess.run([python, "-m", "pip", "install", "--quiet", *TOOLS], check=True)
    return python


def _check_out(tag: str, folder: str) -> None:
    """What the tag has, and nothing of what lies about here."""
    data = subprocess.check_output(["git", "archive", tag], cwd=ROOT)
    with tarfile.open(fileobj=BytesIO(data)) as archive:
        archive.extractall(folder)


def _npm_package(checkout: str, folder: str) -> str:
    node = find_node()
    for arguments in (["ci", "--ignore-scripts", "--no-audit", "--no-fund"], ["run", "build"]):
        subprocess.run([*node.npm, *arguments], cwd=checkout, check=True)
    said = subprocess.check_output(
        [*node.npm, "pack", "--ignore-scripts", "--json", "--pack-destination", folder], cwd=checkout,
    )
    return os.path.join(folder, json.loads(said)[0]["filename"])


def _wheels(checkout: str, folder: str) -> list[str]:
    with Build(checkout, find_node()) as build:
        return [
            os.path.join(folder, write_wheel(
                folder, build.about(), "py3-none-" + target.tag, build.files(target, cross=True),
            ))
            for target in TARGETS
        ]


def _try_out(folder: str, version: str) -> None:
    """The wheel for this machine, as users install it: a run whose processes are killed loses nothing."""
    with tempfile.TemporaryDirectory(prefix="rankzero-release-") as place:
        venv.create(place, with_pip=True)
        programs = os.path.join(place, "bin")
        pip = [os.path.join(programs, "pip"), "install", "--quiet", "--find-links", folder]
        subprocess.run([*pip, "rankzero==%s" % version], check=True)
        subprocess.run([os.path.join(programs, "rankzero"), "drill", "--seconds", "10"], check=True)


def _sums(folder: str, paths: list[str]) -> None:
    lines = []
    for path in paths:
        with open(path, "rb") as file:
            lines.append("%s  %s\n" % (hashlib.sha256(file.read()).hexdigest(), os.path.basename(path)))
    with open(os.path.join(folder, "SHA256SUMS"), "w", encoding="utf-8") as sums:
        sums.writelines(lines)
    print("".join(lines), end="")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
