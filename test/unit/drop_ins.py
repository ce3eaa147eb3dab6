"""Base classes for tables in which each case opens a run of a drop-in."""

from unittest import mock

from rankzero import comet
from rankzero._compat.comet import experiment, opening

from .support import ClientTest


class DropInTest(ClientTest):
    def take_journal(self):
        """Ends the run, and removes its journal so that the next case starts without one."""
        try:
            return self.journal()
        finally:
            for path in self.root.glob("shm/*.jnl"):
                path.unlink()


class CometTest(DropInTest):
    def setUp(self):
        super().setUp()
        self.use(mock.patch.object(experiment, "_running", None))
        self.use(mock.patch.object(opening, "_used_keys", set()))

    def start(self, **options):
        return comet.Experiment(auto_output_logging=None, **options)
