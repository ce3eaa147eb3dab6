"""The address of `init_method` leads to the head node if no variable does."""

import os
import sys
from types import SimpleNamespace
from unittest import mock

import rankzero
from rankzero._diagnosis import identity
from rankzero._rank import peers

from .support import ClientTest


def tcp_store(host):
    return SimpleNamespace(underlying_store=SimpleNamespace(host=host, port=20000))


class StoreAddress(ClientTest):
    def join_group(self, store):
        distributed = SimpleNamespace(
            is_available=lambda: True,
            is_initialized=lambda: True,
            get_rank=lambda: 1,
            get_world_size=lambda: 2,
            distributed_c10d=SimpleNamespace(_get_default_store=lambda: store),
        )
        self.use(mock.patch.dict(sys.modules, {"torch.distributed": distributed}))

    def candidates(self, store):
        self.join_group(store)
        rankzero.init()
        return self.journal().origin.get("candidates")

    def test_the_host_is_a_candidate_and_the_environment_is_unchanged(self):
        self.assertEqual(self.candidates(tcp_store("node0")), ["node0"])
        self.assertFalse({"MASTER_ADDR", "MASTER_PORT"} & set(os.environ))

    def test_the_variable_wins(self):
        os.environ["MASTER_ADDR"] = "other"
        self.assertEqual(self.candidates(tcp_store("node0")), ["other"])

    def test_the_group_corrects_a_guessed_world_size(self):
        os.environ.update(PALS_APID="a", PALS_RANKID="1", PALS_WORLD_SIZE="8")
        self.join_group(tcp_store("node0"))
        self.assertEqual(rankzero.init().world_size, 2)

    def test_a_store_without_a_host_is_ignored(self):
        self.assertIsNone(self.candidates(SimpleNamespace(path="file")))

    def test_diagnosis_looks_for_the_same_head(self):
        os.environ.update(RANKZERO_UNDECLARED="none", RANKZERO_MEETING="a" * 32)
        with_head = self.use(mock.patch.object(peers, "with_head", return_value={}))
        for host, address in [("node0", ("node0", "20000")), ("localhost", (None, None))]:
            with self.subTest(host):
                self.join_group(tcp_store(host))
                identity.from_environment((1, 2))
                env = with_head.call_args[0][0]
                self.assertEqual((env.get("MASTER_ADDR"), env.get("MASTER_PORT")), address)
