"""Prints, as JSON, the modules that each module of the package in argv[1] imports from that package.

Imports inside functions and under TYPE_CHECKING count too.
"""

import ast
import json
import sys
from importlib.util import resolve_name
from pathlib import Path

root = Path(sys.argv[1])
files = {
    ".".join(file.relative_to(root.parent).with_suffix("").parts).replace(".__init__", ""): file
    for file in root.rglob("*.py")
}


def imports(file):
    package = ".".join(file.relative_to(root.parent).parts[:-1])
    for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            source = resolve_name("." * node.level + (node.module or ""), package)
            for alias in node.names:
                submodule = f"{source}.{alias.name}"
                yield submodule if submodule in files else source


print(json.dumps({name: sorted(set(imports(file)) & set(files)) for name, file in files.items()}))
