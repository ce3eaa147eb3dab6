"""How configs are recorded (docs/reference/logging.md), and the methods of `run.config`."""

import argparse
import copy
import dataclasses
import functools
import json
import math
import pickle
import typing
from collections import UserString, deque, namedtuple
from pathlib import Path
from types import MappingProxyType, SimpleNamespace
from unittest import mock

import rankzero
from rankzero._base import values
from rankzero._base.format import Kind
from rankzero._compat.wandb.config import WandbConfig, with_files
from rankzero._compat.wandb.names import Error
from rankzero._logger.config import Config

from .fake_values import Array, DTensor, Fragile, Lookup, fake_module, interrupt_by_signal, nested
from .support import ClientTest


@dataclasses.dataclass
class Model:
    registry: typing.ClassVar[dict] = {}
    seed: dataclasses.InitVar[int]
    late: int = dataclasses.field(init=False)
    width: int = 8


class Loss:
    def weigh(self):
        pass


def instance(members, **attributes):
    """An object with the given class and instance attributes, whose text is `thing`."""
    value = type("Thing", (), {"__str__": lambda _: "thing", **members})()
    vars(value).update(attributes)
    return value


def convert(config):
    warnings = []
    return values.plain(config, warnings.append), warnings


class Conversions(ClientTest):
    def assert_converted(self, table):
        for value, expected in table:
            with self.subTest(value=value):
                # As JSON, True differs from 1 and the order of keys counts.
                self.assertEqual(json.dumps(convert({"x": value})), json.dumps([{"x": expected}, []]))

    def test_scalars(self):
        self.assert_converted([(same, same) for same in (None, True, 1, 0.5, 2**53 - 1, 1 - 2**53, "é")])
        self.assert_converted(
            [
                (2**53, "9007199254740992"),
                (-(2**53), "-9007199254740992"),
                (math.nan, "NaN"),
                (math.inf, "Infinity"),
                (-math.inf, "-Infinity"),
                (b"a\xff", "a\ufffd"),
                (UserString("net"), "net"),
            ]
        )

    def test_containers_and_arrays(self):
        shared, cycle = [1], [1]
        cycle.append(cycle)
        date = Array(
            5, dtype=SimpleNamespace(kind="M"), astype=lambda _: SimpleNamespace(tolist=lambda: "2020")
        )
        self.assert_converted(
            [
                ((1, deque([2])), [1, [2]]),
                (range(3), "range(0, 3)"),
                ({10, 9, "a", (1, 2)}, [9, 10, "a", [1, 2]]),
                ([shared, shared], [[1], [1]]),
                (cycle, [1, "[circular]"]),
                (Array(0.5), 0.5),
                (Array(ValueError(), tolist=lambda: [1, math.nan]), [1, "NaN"]),
                (date, "2020"),
                (DTensor(Array(2), (2, True)), 2),
                (instance({"device_mesh": None}), "thing"),
            ]
        )

    def test_objects_with_fields(self):
        fields = {"a": SimpleNamespace(exclude=None), "secret": SimpleNamespace(exclude=True)}
        pydantic2 = {"model_dump": None, "model_fields": fields, "model_computed_fields": ["c"], "c": 3}
        pydantic1 = {"__fields__": {}, "__config__": None}
        self.assert_converted(
            [
                (MappingProxyType({"a": 1}), {"a": 1}),
                (Lookup(), {"a": 1}),
                (namedtuple("Size", "a b")(1, 2), {"a": 1, "b": 2}),
                (type("Rows", (list,), {"_asdict": None})([1]), [1]),
                (argparse.Namespace(a=SimpleNamespace(b=1)), {"a": {"b": 1}}),
                (dataclasses.make_dataclass("Size", ["a"])(1), {"a": 1}),
                (instance({"__attrs_attrs__": [SimpleNamespace(name="a")]}, a=1, b=2), {"a": 1}),
                (instance(pydantic2, a=1, secret=0, model_extra=None), {"a": 1, "c": 3}),
                (instance(pydantic2, a=1, b=2, model_extra={"b": 2}), {"a": 1, "b": 2, "c": 3}),
                (instance(pydantic1, a=1), {"a": 1}),
                (instance({**pydantic1, "__exclude_fields__": {"a": {0}, "b": True}}, a=1, b=2), {"a": 1}),
            ]
        )

    def test_one_attribute_of_a_library_does_not_make_a_config_object(self):
        names = ("keys", "__getitem__", "model_dump", "model_fields", "__fields__", "__config__")
        self.assert_converted([(instance({name: None}, a=1), "thing") for name in names])

    def test_other_objects_become_text_without_addresses(self):
        loss = __name__ + ".Loss"
        self.assert_converted(
            [
                (Loss(), "<%s object>" % loss),
                (Loss().weigh, loss + ".weigh"),
                (json.dumps, "json.dumps"),
                ([].append, "list.append"),
                (Array, "<class '%s.Array'>" % Array.__module__),
                (Model, "<class '%s.Model'>" % __name__),
                (ValueError("bad"), "ValueError: bad"),
                (Path("/data at 0x10"), "/data at 0x10"),
                ({"<a at 0x10>": "<a at 0x10>"}, {"<a at 0x10>": "<a at 0x10>"}),
                (type("Net", (), {"__module__": "__mp_main__"})(), "<__main__.Net object>"),
                (
                    functools.partial(max, "a", Loss(), z=set(), on={8, 1}),
                    "functools.partial(builtins.max, 'a', <%s object>, on={1, 8}, z=set())" % loss,
                ),
            ]
        )

    def test_keys_with_the_same_text_are_numbered(self):
        run = rankzero.init(config={"lr": {object(): 0.1, object(): 0.2}})
        run.config.update({1: "a", "1": "b"})
        journal = self.journal()
        self.assertEqual(journal.config, {"lr": {"<object object>": 0.1, "<object object> (2)": 0.2}})
        self.assertEqual(journal.bodies(Kind.params), [{"params": {"1": "a", "1 (2)": "b"}}])


class Placeholders(ClientTest):
    def test_an_unreadable_or_oversized_value_does_not_affect_the_others(self):
        config = SimpleNamespace(
            ids=list(range(300_000)), model=Model(1), lazy=Fragile(a=0, b=2), text="x" * 600_000, lr=[0.1]
        )
        run = rankzero.init(config=config)
        self.assertEqual(run.config.lr, [0.1])
        run.config.update(Fragile(c=0, d=4))
        journal = self.journal()
        expected = {"model": {"late": "[threw]", "width": 8}, "lazy": {"a": "[threw]", "b": 0.5}, "lr": [0.1]}
        self.assertEqual(journal.config, {"ids": "[too large]", "text": "[too large]", **expected})
        self.assertEqual(journal.bodies(Kind.params), [{"params": {"c": "[threw]", "d": 0.25}}])
        for part in ("'model.late' cannot be read (AttributeError", "'lazy.a'", "'text'", "'ids'", "'c'"):
            self.assertIn(part, self.stderr())

    def test_a_warning_has_the_name_and_the_reason(self):
        for value, placeholder, reason in [
            (Array(OSError("gone\nfor good")), "[threw]", "cannot be read (OSError: gone)"),
            (Array(OSError()), "[threw]", "cannot be read (OSError)"),
            (Array(OSError("x" * 201)), "[threw]", "cannot be read (OSError: %s)" % ("x" * 200)),
            (
                DTensor(1, (2, False)),
                "[partial]",
                "is a partial or sharded DTensor (call full_tensor() first)",
            ),
        ]:
            with self.subTest(reason=reason):
                self.assertEqual(
                    convert({"a": {"b": value}}), ({"a": {"b": placeholder}}, ["'a.b' " + reason])
                )
                self.assertEqual(values.plain({"a": value}), {"a": placeholder})
                self.assertEqual(convert(value), (placeholder, []))

    def test_an_unresolved_omegaconf_value_keeps_its_source(self):
        library = SimpleNamespace(to_container=lambda _, resolve: {"a": "???", "b": "${c}", "c": 1})
        fake_module(self, "omegaconf", SimpleNamespace(OmegaConf=library))
        config, warnings = convert(Fragile(a=0, b=0, c=0))
        self.assertEqual((config, len(warnings)), ({"a": "???", "b": "${c}", "c": "[threw]"}, 3))

    def test_values_may_be_nested_16_levels_deep(self):
        self.assertEqual(convert({"x": nested(16, 1)}), ({"x": nested(16, 1)}, []))
        config, [warning] = convert({"x": nested(17, 1)})
        self.assertEqual(config, {"x": nested(16, "[too deep]")})
        self.assertIn("more than 16 levels", warning)

    def test_the_limit_of_values_applies_to_each_entry_and_tenfold_to_all(self):
        self.use(mock.patch.object(values, "NODES_MAX", 3))
        # A container counts as a value.
        for given, expected, warnings in [
            ({"a": [1, 2], "b": {"c": 1, "d": 2}}, {"a": [1, 2], "b": {"c": 1, "d": 2}}, 0),
            ({"a": [1, 2, 3, 4], "b": [1, 2]}, {"a": [1, 2, "[cut]"], "b": [1, 2]}, 1),
            ({"a": {"b": 1, "c": 2, "d": 3}}, {"a": {"b": 1, "c": 2, "d": "[cut]"}}, 1),
            (dict.fromkeys(range(30), 1), {**dict.fromkeys(map(str, range(29)), 1), "29": "[cut]"}, 1),
        ]:
            with self.subTest(given=given):
                config, printed = convert(given)
                self.assertEqual((config, len(printed)), (expected, warnings))

    def test_an_exception_from_a_signal_handler_reaches_the_caller(self):
        value = instance({"__getitem__": None, "keys": interrupt_by_signal(self)})
        self.assertRaises(TimeoutError, values.plain, {"a": value})
        self.assertRaises(TimeoutError, Config, value, print)


class RunConfig(ClientTest):
    def test_changes_are_applied_and_logged(self):
        for change, changed in [
            (lambda config: setattr(config, "a", 2), {"a": 2}),
            (lambda config: config.__setitem__("b", 2), {"b": 2}),
            (lambda config: config.__ior__({"b": 2}), {"b": 2}),
            (lambda config: config.update({"a": 2, "b": 2}, allow_val_change=False, b=3), {"a": 2, "b": 3}),
            (lambda config: config.update(argparse.Namespace(b=2)), {"b": 2}),
            (lambda config: config.update([("b", 2)]), {"b": 2}),
            (lambda config: config.update(b=2), {"b": 2}),
            (lambda config: config.update(), {}),
            (lambda config: self.assertEqual(config.setdefault("a", 2), 1), {}),
            (lambda config: self.assertEqual(config.setdefault("b", 2), 2), {"b": 2}),
            (lambda config: config.setdefaults({"a": 2, "b": 2}), {"b": 2}),
            (lambda config: config.setdefaults({"a": 2}), {}),
        ]:
            for create in (Config, functools.partial(WandbConfig, locked=())):
                with self.subTest(line=change.__code__.co_firstlineno, create=create):
                    logged = []
                    config = create({"a": 1}, logged.append)
                    change(config)
                    self.assertEqual((config, logged), ({"a": 1, **changed}, [changed] if changed else []))

    def test_an_update_without_names_prints_a_warning(self):
        run = rankzero.init(config={"a": 1})
        before = self.stderr()
        run.config.update(5)
        self.assertEqual(run.config, {"a": 1})
        self.assertEqual(self.journal().bodies(Kind.params), [])
        self.assertIn("params()", self.stderr()[len(before) :])

    def test_a_missing_attribute_lists_the_keys(self):
        for given, keys in [({"a": 1, "b": 2}, "a, b"), (None, "nothing"), (5, "nothing")]:
            with self.subTest(given=given), self.assertRaisesRegex(AttributeError, "'lr'.*keys: %s$" % keys):
                _ = Config(given, print).lr

    def test_copies_and_pickles_do_not_depend_on_rankzero(self):
        config = Config(Fragile(a=0, b=2), print)
        self.assertNotIn(b"rankzero", pickle.dumps(config))
        for copied in (copy.copy(config), copy.deepcopy(config), pickle.loads(pickle.dumps(config))):
            self.assertEqual((type(copied), copied), (dict, {"a": "[threw]", "b": 0.5}))


class Wandb(ClientTest):
    def test_locked_parameters_ignore_updates_with_one_warning(self):
        logged = []
        config = WandbConfig({"lr": 1}, logged.append, ["lr"])
        config.lr = 2
        config.update({"lr": 3, "a": 1}, b=2)
        config.update_locked({"a": 5})
        config.update(a=6, lr=4)
        self.assertEqual(config, {"lr": 1, "a": 5, "b": 2})
        self.assertEqual(logged, [{"a": 1, "b": 2}, {"a": 5}])
        self.assertEqual(self.stderr().count("config.lr: the sweep sets this parameter"), 1)

    def test_merge_locked_merges_dicts_and_replaces_other_values(self):
        config = WandbConfig({"a": {"b": {"c": 1}, "d": 2}, "e": {"f": 3}, "g": 4}, lambda _: None, ())
        config.merge_locked({"a": {"b": {"x": 5}}, "e": 6, "g": {"h": 7}})
        config.e = 8
        self.assertEqual(config, {"a": {"b": {"c": 1, "x": 5}, "d": 2}, "e": 6, "g": {"h": 7}})

    def test_persist_logs_changes_inside_values(self):
        logged = []
        config = WandbConfig({"a": []}, logged.append, ())
        config.a.append(1)
        config.persist()
        self.assertEqual(logged, [{"a": [1]}])
        self.assertEqual([config.keys(), config.items(), config.as_dict()], [["a"], [("a", [1])], {"a": [1]}])

    def test_the_config_overrides_the_defaults_file(self):
        # JSON is a subset of YAML.
        fake_module(self, "yaml", SimpleNamespace(safe_load=json.load))
        Path("own.yaml").write_text('{"wandb_version": 1, "a": {"value": 3}}')
        Path("empty.yaml").write_text("null")
        self.assertEqual([with_files(None), with_files("own.yaml")], [None, {"a": 3}])
        Path("config-defaults.yaml").write_text('{"a": {"value": 1}, "b": {"value": 2}}')
        for given, a in [(None, 1), ("empty.yaml", 1), (Path("own.yaml"), 3), (SimpleNamespace(a=4), 4)]:
            with self.subTest(given=given):
                self.assertEqual(with_files(given), {"a": a, "b": 2})

    def test_an_unreadable_file_raises_with_the_fix(self):
        Path("flat.yaml").write_text('{"a": 1}')
        for yaml, fix in [(None, "pip install pyyaml"), (SimpleNamespace(safe_load=json.load), "Each entry")]:
            with self.subTest(fix=fix):
                fake_module(self, "yaml", yaml)
                self.assertRaisesRegex(Error, "flat.yaml.*" + fix, with_files, "flat.yaml")
