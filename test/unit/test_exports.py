"""The names that the package exports."""

import pkgutil
from importlib import import_module

import rankzero

from .support import ClientTest


class Exports(ClientTest):
    def test_no_submodule_can_replace_a_function_of_the_package(self):
        submodules = {module.name for module in pkgutil.iter_modules(rankzero.__path__)}
        self.assertEqual(submodules.intersection(rankzero.__all__), set())
        first = rankzero.artifacts()
        store_type = import_module("rankzero.artifacts").Artifacts
        self.assertEqual([type(first), type(rankzero.artifacts())], [store_type] * 2)
