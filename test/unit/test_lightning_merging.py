"""What the Lightning logger records and prints for each way to call self.log().

The fakes have the fields that the logger reads. frameworks/lightning-merging.long.test.ts uses the real ones.
"""

from types import SimpleNamespace

import rankzero
from rankzero._base.format import Kind
from rankzero._logger.deferred_run import DeferredRun
from rankzero._logger.lightning_merging import log_merged
from rankzero._logger.lightning_results import CONNECTORS

from .fake_values import fake_module
from .support import ClientTest

CONNECTOR = """
def log_metrics(self, log, scalar_metrics):
    log(scalar_metrics)
"""


def result(name, reduce="mean", count=1, sync_dist=False, rank_zero_only=False, is_tensor=True, **given):
    meta = {"on_step": False, "on_epoch": True, "logger": True, "dataloader_idx": None, **given}
    meta.update({"is_%s_reduction" % one: one == reduce for one in ("mean", "sum", "min", "max")})
    sync = SimpleNamespace(should=sync_dist, rank_zero_only=rank_zero_only)
    meta = SimpleNamespace(name=name, reduce_fx=reduce, sync=sync, **meta)
    return SimpleNamespace(meta=meta, is_tensor=is_tensor, has_reset=False, cumulated_batch_size=count)


class Results(dict):
    dataloader_idx = None

    def _forked_name(self, one, on_step):
        is_forked = one.meta.on_step and one.meta.on_epoch
        return one.meta.name, one.meta.name + (("_step" if on_step else "_epoch") if is_forked else "")


def trainer_of(*results, on_step=False, monitors=(), world_size=2):
    return SimpleNamespace(
        _results=Results(enumerate(results)),
        _logger_connector=SimpleNamespace(_first_loop_iter=False if on_step else None),
        callbacks=[SimpleNamespace(monitor=name) for name in monitors],
        lr_scheduler_configs=[],
        state=SimpleNamespace(fn="fit"),
        world_size=world_size,
    )


class MergingTest(ClientTest):
    def setUp(self):
        super().setUp()
        self.connector = {"__name__": CONNECTORS[0]}
        exec(CONNECTOR, self.connector)
        fake_module(self, CONNECTORS[0], SimpleNamespace())
        self.step = 0

    def log(self, trainer, values, run=None, convert=dict):
        def logger(metrics):
            self.step += 1
            log_merged(run or rankzero.init(), convert(metrics), self.step)

        self.connector["log_metrics"](SimpleNamespace(trainer=trainer), logger, values)

    def recorded(self):
        """The default reduction and the weight of each stored metric."""
        journal = self.journal()
        defaults = {body["metric"]: body["defaultReduce"] for body in journal.bodies(Kind.define)}
        weights = [record.get("weight") for record in journal.records if record["kind"] == Kind.values]
        calls = zip(journal.logged, weights)
        return {name: (defaults.get(name), weight) for (_, values), weight in calls for name in values}

    def warnings(self):
        return [line for line in self.stderr().splitlines() if "lightning: " in line]

    def test_each_kind_of_call_stores_its_value_with_a_reduction(self):
        cases = [
            (result("mean", count=8), ("mean", 8)),
            (result("empty", count=0), ("mean", 0)),
            (result("sum", "sum"), ("sum", None)),
            (result("min", "min"), ("min", None)),
            (result("max", "max"), ("max", None)),
            (result("synced_sum", "sum", sync_dist=True), ("mean", None)),
            (result("synced_mean", count=8, sync_dist=True), ("mean", None)),
            (result("object", "sum", is_tensor=False), ("mean", None)),
            (result("first", "sum", sync_dist=True, rank_zero_only=True), ("rank0", None)),
            (result("epoch", "sum", logger=False), (None, None)),
        ]
        expected = {one.meta.name: outcome for one, outcome in cases}
        self.log(trainer_of(*(one for one, _ in cases)), {name: float(len(name)) for name in expected})
        self.assertEqual(self.recorded(), expected)

    def test_only_epoch_values_have_a_weight(self):
        forked = result("x", count=8, on_step=True)
        self.log(trainer_of(forked, on_step=True), {"x_step": 1.0})
        self.log(trainer_of(forked), {"x_epoch": 1.0})
        self.assertEqual(self.recorded(), {"x_step": ("mean", None), "x_epoch": ("mean", 8)})

    def test_other_ranks_store_their_values_and_print_nothing(self):
        run = rankzero.init(rank=1, world_size=2, key="job")
        trainer = trainer_of(result("x", rank_zero_only=True), result("n", "sum"), monitors=["n"])
        self.log(trainer, {"x": 1.0, "n": 2.0}, run)
        self.assertEqual(self.recorded(), {"x": ("mean", None), "n": ("sum", None)})
        self.assertEqual(self.warnings(), [])

    def test_one_rank_and_direct_calls_are_logged_as_they_are(self):
        self.log(trainer_of(result("n", "sum"), monitors=["n"], world_size=1), {"n": 1.0})
        log_merged(rankzero.init(), {"lr": 0.1}, 5)
        self.assertEqual(self.recorded(), {"n": (None, None), "lr": (None, None)})
        self.assertEqual(self.warnings(), [])

    def test_a_subclass_may_rename_or_convert_values(self):
        trainer = trainer_of(result("a", "max"), result("b", "min"))
        self.log(trainer, {"a": 1.5, "b": 2.5}, convert=lambda sent: {"x/a": sent["a"], "b": sent["b"] * 100})
        self.assertEqual(self.recorded(), {"x/a": ("max", None), "b": ("min", None)})

    def test_a_deferred_evaluation_keeps_its_reductions(self):
        deferred = DeferredRun(rankzero.init(), None)
        self.log(trainer_of(result("a", "max"), result("b", count=3)), {"a": 1.0, "b": 2.0}, deferred)
        deferred.settle()
        self.assertEqual(self.recorded(), {"a": ("max", None), "b": ("mean", 3)})

    def test_each_unsynchronized_monitor_is_named_once(self):
        results = [result(name) for name in ("plain", "unwatched", "plateau", "ignored")] + [
            result("forked", on_step=True),
            result("synced", sync_dist=True),
            result("object", is_tensor=False),
            result("first", sync_dist=True, rank_zero_only=True),
        ]
        monitors = ["plain", "plain", "forked_epoch", "synced", "object", "first", None, ["list"]]
        trainer = trainer_of(*results, monitors=monitors)
        trainer.lr_scheduler_configs = [
            SimpleNamespace(monitor=name, scheduler=None, reduce_on_plateau=name == "plateau")
            for name in ("plateau", "ignored")
        ]
        for _ in range(2):
            self.log(trainer, {"plain": 1.0})
        named = [line.split("'")[1] for line in self.warnings()]
        self.assertEqual(named, ["plain", "plateau", "forked", "first"])

    def test_sums_get_one_notice_with_the_way_out(self):
        self.log(trainer_of(result("synced", "sum", sync_dist=True)), {"synced": 1.0})
        self.assertEqual(self.warnings(), [])
        self.log(trainer_of(result("a", "sum"), result("b", "sum")), {"a": 1.0, "b": 2.0})
        [notice] = self.warnings()
        self.assertIn("rank_zero_only=True", notice)

    def test_a_name_with_two_reductions_keeps_the_first_and_warns(self):
        for reduce in ("max", "min", "min"):
            self.log(trainer_of(result("x", reduce)), {"x": 1.0})
        self.assertEqual(self.recorded(), {"x": ("max", None)})
        [warning] = self.warnings()
        self.assertIn("metric 'x'", warning)

    def test_a_missing_field_leaves_plain_values_and_one_warning(self):
        fields = {
            "_results": lambda trainer: trainer,
            "_first_loop_iter": lambda trainer: trainer._logger_connector,
            "cumulated_batch_size": lambda trainer: trainer._results[1],
            "sync": lambda trainer: trainer._results[1].meta,
        }
        for field, owner_of in fields.items():
            trainer = trainer_of(result("n", "sum"), result(field, count=8), monitors=["other"])
            delattr(owner_of(trainer), field)
            self.log(trainer, {"n": 1.0, field: 2.0})
        self.assertEqual(self.recorded(), dict.fromkeys(["n", *fields], (None, None)))
        [warning] = self.warnings()
        self.assertIn("sync_dist=True", warning)
