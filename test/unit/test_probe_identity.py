"""Which job a probe reports to, in a process that has not called `init()`."""

import os
from unittest import mock

from rankzero._diagnosis import identity
from rankzero._rank import peers

from .support import ClientTest


class FromEnvironment(ClientTest):
    def test_only_a_rank_of_an_undeclared_node_joins_the_head(self):
        self.use(mock.patch.object(peers, "with_head", return_value={peers.PEER_OF: "head"}))
        for undeclared, local_world_size, is_peer in [
            ({"RANKZERO_UNDECLARED": "none"}, "2", True),
            ({"RANKZERO_UNDECLARED": "none"}, "4", False),
            ({}, "2", False),
        ]:
            env = {"RANK": "2", "WORLD_SIZE": "4", "LOCAL_RANK": "0", "LOCAL_WORLD_SIZE": local_world_size}
            env.update(undeclared, RANKZERO_MEETING="a" * 32)
            with self.subTest(env), mock.patch.dict(os.environ, env):
                fields, has_rank = identity.from_environment()
                self.assertEqual((fields["rank"], fields["worldSize"], has_rank), (2, 4, True))
                self.assertEqual(fields.get("job"), "a" * 32 if is_peer else None)
                self.assertEqual(fields["meeting"] != "a" * 32, is_peer)

    def test_a_process_group_wins_only_over_a_smaller_world(self):
        os.environ.update(RANK="1", WORLD_SIZE="2", LOCAL_RANK="1")
        for group, place in [(None, (1, 2)), ((3, 4), (3, 4)), ((0, 2), (1, 2)), ((-1, 4), (1, 2))]:
            with self.subTest(group):
                fields, _ = identity.from_environment(group)
                self.assertEqual((fields["rank"], fields["worldSize"]), place)
