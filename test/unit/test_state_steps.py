"""Which ranks look up the step of a state, and what they do without an answer."""

from unittest import mock

import rankzero
from rankzero._logger import run_state
from rankzero.errors import RankzeroError

from .support import ClientTest

UNREADABLE = RankzeroError("UNAVAILABLE", "no command", "Install it.")


class StateStepsTest(ClientTest):
    def steps_after(self, rank, saver, answer, step=None):
        """The number of lookups, and the step of the first call after a state of `saver` at step 5."""
        run = rankzero.init(rank=rank, world_size=4096, key="k")
        state = run_state.parse(run.state_dict())._replace(instance="f" * 16, step=5, rank=saver)
        with mock.patch.object(run_state, "ask", side_effect=[answer]) as ask:
            run.load_state_dict({run_state.KEY: str(state)})
            run.log({"loss": 1}, step=step)
            run.log({"loss": 2})
        run.end()
        return ask.call_count, self.journals()[-1].logged[0][0]

    def test_only_a_few_lower_ranks_look_up_a_counted_step(self):
        for rank, saver, answer, step, expected in [
            (0, 1, {"step": 7}, None, (1, 7)),
            (0, 1, {"step": 3, "why": "doubtful"}, None, (1, 3)),
            (7, 4095, {"step": 7}, None, (1, 7)),
            (8, 4095, {"step": 7}, None, (0, 5)),
            (1, 1, {"step": 7}, None, (0, 5)),
            (0, None, {"step": 7}, None, (0, 5)),
            (0, 1, {"step": 7}, 20, (0, 20)),
            (0, 1, {"why": "no directory"}, None, (1, 5)),
            (0, 1, UNREADABLE, None, (1, 5)),
        ]:
            with self.subTest(rank=rank, saver=saver, answer=answer, step=step):
                self.assertEqual(self.steps_after(rank, saver, answer, step), expected)
        self.assertNotIn("its step is not known", self.stderr())

    def test_only_a_higher_rank_that_counts_steps_names_itself(self):
        for rank, step, expected in [(0, None, None), (1, 0, None), (1, None, 1)]:
            with self.subTest(rank=rank, step=step):
                run = rankzero.init(rank=rank, world_size=4096, key="k")
                run.log({"loss": 1}, step=step)
                state = run_state.parse(run.state_dict())
                run.end()
                self.assertEqual((state.step, state.rank), (1, expected))

    def test_rank_0_looks_up_a_state_that_precedes_the_values_of_its_update(self):
        for rank, optimizer_steps, logs_first, expected in [
            (0, 6, False, (1, 7)),
            (0, 5, False, (0, 5)),
            (1, 6, False, (0, 5)),
            (0, 6, True, (0, 5)),
        ]:
            with self.subTest(rank=rank, optimizer_steps=optimizer_steps, logs_first=logs_first):
                run = rankzero.init(rank=rank, world_size=4096, key="k")
                own = run_state.parse(run.state_dict())
                state = own._replace(instance="f" * 16, step=5, optimizer_steps=optimizer_steps)
                with mock.patch.object(run_state, "ask", side_effect=[{"step": 7}]) as ask:
                    run.load_state_dict({run_state.KEY: str(state)})
                    if logs_first:
                        run.log({"loss": 1})
                    run._note_update()
                    run.log({"loss": 2})
                run.end()
                self.assertEqual((ask.call_count, self.journals()[-1].logged[0][0]), expected)

    def test_a_lookup_is_not_postponed_by_other_calls(self):
        run = rankzero.init(key="k")
        run.log({"loss": 0})
        state = run_state.parse(run.state_dict())._replace(optimizer_steps=9)
        with mock.patch.object(run_state, "ask", side_effect=[{"step": 2}]):
            run.load_state_dict({run_state.KEY: str(state)})
            run._note_update()
            run.define("loss", best="min")
            for _ in range(2):
                run.log({"loss": 1})
                run.state_dict()
        run.end()
        self.assertEqual([step for step, *_ in self.journals()[-1].logged], [0, 2, 3])
