"""Metric values, names and steps, as described in docs/reference/logging.md."""

import json
import math
import signal
from collections import OrderedDict
from decimal import Decimal
from fractions import Fraction
from types import MappingProxyType, SimpleNamespace
from unittest import mock

import rankzero
from rankzero._base import device, scalars, values
from rankzero._base.limits import TEXT_BYTES_MAX

from .fake_values import (
    Array,
    DTensor,
    Fragile,
    GpuTensor,
    Lookup,
    Tensor,
    fake_module,
    interrupt_by_signal,
    nested,
)
from .support import ClientTest


class ValueTest(ClientTest):
    def setUp(self):
        super().setUp()
        # The client caches types, and takes a faster path for those it has seen.
        self.use(mock.patch.object(values, "_leaf_types", set()))
        self.use(mock.patch.dict(scalars._kinds))
        self.use(mock.patch.dict(device._starts))
        self.torch = SimpleNamespace(Tensor=Tensor, nn=SimpleNamespace(Parameter=GpuTensor))
        fake_module(self, "torch", self.torch)


class Numbers(ValueTest):
    ACCEPTED = (
        (0.25, 0.25),
        (-3, -3),
        (True, 1),
        (2**53 - 1, 2**53 - 1),
        (2**53 + 1, 2**53),
        (-(2**53) - 1, -(2**53)),
        (10**400, math.inf),
        (-(10**400), -math.inf),
        (Fraction(1, 4), 0.25),
        (Decimal("1.5"), 1.5),
        (signal.SIGINT, 2),
        (type("Loss", (float,), {"item": lambda _: 0})(0.5), 0.5),
        (Array(0.5), 0.5),
        (Array(7, dtype=SimpleNamespace(kind="i")), 7),
        (Array(7, mask=Array(False)), 7),
        (Tensor(0.5), 0.5),
        (DTensor(Tensor(2.0), (4, True)), 2),
        (DTensor(Tensor(2.0), (4, True), (1, False)), 2),
        (type("Sharded", (Array,), {"device_mesh": None})(3), 3),
    )
    REFUSED = (
        (None, "null"),
        ("1", "string"),
        (b"1", "string"),
        ([1], "object"),
        (object(), "object"),
        (Array("1"), "object"),
        (Array(type("Text", (str,), {"__float__": lambda _: 1.0})("1")), "object"),
        (Array(5, dtype=SimpleNamespace(kind="m")), "object"),
        (Array(5, dtype=SimpleNamespace(kind="M")), "object"),
        (Array(ValueError()), "object"),
        (Tensor(RuntimeError(), shape=(2,)), "object"),
        (Tensor(RuntimeError()), "threw"),
        (Array(RuntimeError()), "threw"),
        (DTensor(Tensor(2.0), (2, False)), "partial"),
        (DTensor(Tensor(2.0), (4, True), (2, False)), "partial"),
    )

    def test_numbers_become_the_nearest_double(self):
        for value, number in self.ACCEPTED:
            with self.subTest(value=value):
                self.assertEqual(values.number_of(value), (number, ""))
                self.assertEqual(scalars.begin_all([value]), ([number], {}, False))

    def test_other_values_are_refused_with_a_cause(self):
        for value, cause in self.REFUSED:
            with self.subTest(value=value):
                self.assertEqual(values.number_of(value), (None, cause))
                self.assertEqual(scalars.begin_all([1, value]), ([1, None], {1: cause}, False))

    def test_a_run_records_the_numbers_and_counts_the_rest(self):
        accepted = {"a%d" % at: row for at, row in enumerate(self.ACCEPTED)}
        given = {name: value for name, (value, _) in accepted.items()}
        run = rankzero.init()
        for _ in range(2):
            run.log({"text": "1", **given, "none": None})
        journal = self.journal()
        numbers = {name: number for name, (_, number) in accepted.items()}
        self.assertEqual(journal.logged, [(0, numbers), (1, numbers)])
        self.assertEqual(journal.refused, {"string": 2, "null": 2})
        self.assertEqual(self.stderr().count("log() of 'text'"), 1)

    def test_a_masked_value_is_nan(self):
        self.assertTrue(math.isnan(values.number_of(Array(7, mask=Array(True)))[0]))

    def test_a_gpu_tensor_is_not_read_during_graph_capture(self):
        for tensor, capturing, result in [
            (GpuTensor(1.5), True, (None, "capture")),
            (GpuTensor(1.5), False, (1.5, "")),
            (Tensor(1.5), True, (1.5, "")),
        ]:
            with self.subTest(tensor=tensor, capturing=capturing):
                module = SimpleNamespace(is_current_stream_capturing=lambda on=capturing: on)
                self.torch.cuda = self.torch.cpu = module
                self.assertEqual(values.number_of(tensor), result)

    def test_an_exception_from_a_signal_handler_reaches_the_caller(self):
        interrupt = interrupt_by_signal(self)
        tensor, mapping = Tensor(1.0, item=interrupt), Lookup()
        mapping.keys = interrupt
        self.use(mock.patch.object(scalars, "copy_together", interrupt))
        for read, argument in [
            (values.number_of, tensor),
            (scalars.begin_all, [tensor]),
            (scalars.cpu_floats, [tensor]),
            (scalars.begin_all, [GpuTensor(1.0)]),
            (values.items_of, mapping),
        ]:
            with self.subTest(read=read.__name__), self.assertRaises(TimeoutError):
                read(argument)


class WholeCalls(ValueTest):
    def test_the_fast_path_takes_only_numbers_and_cpu_tensors(self):
        for value, numbers in [
            (True, [0.5, 1.0]),
            (Tensor(2), [0.5, 2.0]),
            (Tensor(RuntimeError()), None),
            (GpuTensor(2), None),
            (Array(2), None),
            ("2", None),
            (10**400, None),
        ]:
            with self.subTest(value=value):
                scalars.begin_all([value])
                self.assertEqual(scalars.cpu_floats([0.5, value]), numbers)

    def test_the_fast_path_takes_numpy_numbers_but_not_durations(self):
        members = {"__module__": "numpy", "__float__": lambda _: 2.0}
        number = type("float32", (), members)
        duration = type("timedelta64", (), {**members, "dtype": SimpleNamespace(kind="m")})
        fake_module(self, "numpy", SimpleNamespace(dtype=lambda _: SimpleNamespace(type=number)))
        self.assertEqual(scalars.begin_all([number(), duration()]), ([2, None], {1: "object"}, False))
        self.assertEqual(scalars.cpu_floats([number()]), [2])
        self.assertIsNone(scalars.cpu_floats([duration()]))

    def test_the_tensors_of_a_gpu_share_a_copy(self):
        def copy_together(groups):
            contents = [[tensor.content for tensor in group] for group in groups]
            return [] if [6] in contents else [contents] * sum(map(len, groups))

        self.use(mock.patch.object(scalars, "copy_together", copy_together))
        given = [GpuTensor(1), Tensor(2), GpuTensor(4, dtype="int64"), DTensor(GpuTensor(3), (2, True))]
        given += [GpuTensor(5, ndim=1, shape=(1,)), GpuTensor(7, device="cuda:1"), None]
        copy = [[1, 3], [4], [5]]
        self.assertEqual(
            scalars.begin_all(given), ([copy, 2, copy, copy, copy, [[7]], None], {6: "null"}, True)
        )
        given = [GpuTensor(1), GpuTensor(6, ndim=1, shape=(2,)), GpuTensor(3)]
        self.assertEqual(scalars.begin_all(given), ([[[1, 3]], 6, [[1, 3]]], {}, True))

    def test_gpu_tensors_that_cannot_be_copied_are_read_at_once(self):
        for copy in (mock.Mock(return_value=[]), mock.Mock(side_effect=RuntimeError)):
            with self.subTest(error=copy.side_effect), mock.patch.object(scalars, "copy_together", copy):
                self.assertEqual(scalars.begin_all([GpuTensor(1), GpuTensor(2)]), ([1, 2], {}, False))

    def test_a_copy_in_progress_makes_the_call_wait(self):
        pending = mock.Mock(spec=device.Arriving, is_there=lambda: False)
        self.assertEqual(scalars.begin_all([pending, Array(1)]), ([pending, 1], {}, True))

    def test_the_caches_of_types_are_bounded(self):
        created = {str(at): type("Scalar", (float,), {})(at) for at in range(values.TYPES_MAX + 1)}
        self.assertEqual(scalars.begin_all(values.columns_of(created)[1])[0], list(created.values()))
        self.assertEqual([len(values._leaf_types), len(scalars._kinds)], [values.TYPES_MAX] * 2)


class Names(ValueTest):
    def test_nested_metrics_are_named_outer_slash_inner(self):
        for given, expected in [
            ({}, []),
            ({"a": 1, 2: 3}, [("a", 1), (2, 3)]),
            ({"a": {"b": 1, "c": {"d": 2}}, "e": 3, "f": {}}, [("a/b", 1), ("a/c/d", 2), ("e", 3)]),
            ({"a": MappingProxyType({"b": 1})}, [("a/b", 1)]),
            (OrderedDict(a={"b": 1}), [("a/b", 1)]),
            (Lookup(), [("a", 1)]),
            ({"a": {0: 1, 0.5: 2}, 3: {"b": 4}}, [("a/0", 1), ("a/0.5", 2), ("3/b", 4)]),
            ({"a": {(1,): 2}}, [((1,), 2)]),
            ({"a": {"": 1}}, [(None, 1)]),
            ({"": {"a": 1}}, [(None, {"a": 1})]),
            ({"a": {"b": [1]}}, [("a/b", [1])]),
            (nested(17, 1), [("/".join("k" * 17), 1)]),
            (nested(18, 1), [("/".join("k" * 17), {"k": 1})]),
        ]:
            values._leaf_types.clear()
            for call in ("first", "second"):
                with self.subTest(given=given, call=call):
                    self.assertEqual(list(zip(*values.columns_of(given))), expected)
                    self.assertEqual(values.items_of(given), expected)

    def test_only_mappings_hold_metrics(self):
        broken = Lookup()
        broken.keys = lambda: 1 / 0
        for given in (None, 1, "ab", [("a", 1)], SimpleNamespace(keys=list), broken):
            with self.subTest(given=given):
                self.assertIsNone(values.columns_of(given))

    def test_a_bad_nested_value_does_not_affect_the_others(self):
        self.check_bad_nested_values(rankzero.init().log)

    def test_a_bad_nested_value_without_the_c_writer(self):
        self.check_bad_nested_values(rankzero.init()._log)

    def check_bad_nested_values(self, log):
        cycle = {"a": 3}
        cycle["self"] = cycle
        for _ in range(2):
            log({"loss": 1, "val": OrderedDict(acc={0: 0.5, 1: 0.25}, name="x"), "none": {}})
        log({"c": cycle, "c/a": 4}, step=7)
        log({"d": {"a": 5}, "d/a": 6}, step=8)
        log({"e": Fragile(a=0, b=2)}, step=9)
        journal = self.journal()
        first = {"loss": 1, "val/acc/0": 0.5, "val/acc/1": 0.25}
        rest = [(7, {"c/a": 3}), (8, {"d/a": 5}), (9, {"e/b": 0.5})]
        self.assertEqual(journal.logged, [(0, first), (1, first), *rest])
        self.assertEqual(journal.refused, {"string": 2, "object": 1, "duplicate": 2, "threw": 1})
        self.assertIn("log() of 'val/name'", self.stderr())

    def test_a_name_has_1_to_1024_characters(self):
        for name, valid in [("a", True), ("é" * 1024, True), ("a" * 1025, False), ("", False), (b"a", False)]:
            with self.subTest(name=name[:9]):
                self.assertIs(values.is_name(name), valid)

    def test_names_are_split_by_size_and_count(self):
        # Each name takes four bytes, with its quotes and comma.
        for bytes_max, names_max, parts in [
            (12, 3, ["abc"]),
            (11, 3, ["ab", "c"]),
            (12, 2, ["ab", "c"]),
            (1, 3, ["a", "b", "c"]),
        ]:
            with self.subTest(bytes_max=bytes_max, names_max=names_max):
                self.assertEqual(values.split_names(list("abc"), bytes_max, names_max), [*map(list, parts)])
        self.assertEqual(values.split_names(list("abcd"), 8, 9), [["a", "b"], ["c", "d"]])


class Steps(ValueTest):
    def test_a_step_is_a_whole_number_from_0(self):
        for given, step in [(0, 0), (2**53 - 1, 2**53 - 1), (3.0, 3), (Array(4), 4), (Tensor(5.0), 5)]:
            with self.subTest(given=given):
                self.assertEqual(repr(values.step_of(given)), repr(step))
        for given in (-1, -1.0, 2**53, 1.5, math.nan, math.inf, -math.inf, "1", None):
            with self.subTest(given=given):
                self.assertIsNone(values.step_of(given))

    def test_a_repeated_metric_starts_the_next_step(self):
        run = rankzero.init()
        for name in ("loss", "acc", "loss"):
            run.log({name: 1})
        self.assertEqual([step for step, _ in self.journal().logged], [0, 0, 1])


class Texts(ValueTest):
    def test_text_is_cut_only_if_its_json_exceeds_the_limit(self):
        for character, size in [("a", 1), ("é", 2), ("\0", 6)]:
            fitting = character * ((TEXT_BYTES_MAX - 2) // size)
            with self.subTest(character=character):
                self.assertTrue(values.cut_text(fitting) == {"line": fitting})
                cut = values.cut_text(fitting + character)
                self.assertTrue(cut["cut"] and fitting.startswith(cut["line"]))
                written = len(json.dumps(cut["line"], ensure_ascii=False).encode())
                self.assertIn(written, range(TEXT_BYTES_MAX - 12, TEXT_BYTES_MAX + 1))
        self.assertEqual(values.cut_text("short"), {"line": "short"})
