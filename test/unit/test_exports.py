"""The names that the package exports."""

import pkgutil

import rankzero

from .support import ClientTest


class Exports(ClientTest):
    def test_no_submodule_can_replace_a_function_of_the_package(self):
        submodules = {module.name for module in pkgutil.iter_modules(rankzero.__path__)}
        self.assertEqual(submodules.intersection(rankzero.__all__), set())
