"""The settings that a training process reads, as described in docs/reference/configuration.md."""

import os
from pathlib import Path
from unittest import mock

import rankzero
from rankzero._base import bucket_dir, settings

from .support import ClientTest


def read(code, env):
    warnings = []
    return settings.read_settings(code, env, warnings.append), warnings


class Values(ClientTest):
    def test_defaults(self):
        unset = dict.fromkeys(("project", "name", "key", "group", "notes"))
        limits = {"exit_timeout_ms": 10_000, "overflow_cap": 256 * 2**20}
        expected = settings.Settings(
            **unset, **limits, tags=[], dir=str(self.root / "rankzero"), overruled=[]
        )
        self.assertEqual(read({}, {"RANKZERO_NAME": ""}), (expected, []))

    def test_valid_values(self):
        bucket = str(self.root / ".rankzero/buckets/s3%3A%2F%2Fb%2Fruns")
        for name, field, table in [
            ("name", "name", [(" a b ", "a b"), (42, "42"), (0.5, "0.5"), ("n" * 1024, "n" * 1024)]),
            ("notes", "notes", [(" a\r\n\tb\n", "a\n\tb"), (0, "0"), ("n" * 10_000, "n" * 10_000)]),
            ("tags", "tags", [("b, a,,b ", ["b", "a"]), (",", [])]),
            ("exit_timeout", "exit_timeout_ms", [(0, 0), (".5", 500), ("2.5s", 2500), (" 1 Seconds", 1000)]),
            ("exit_timeout", "exit_timeout_ms", [(2_147_483, 2_147_483_000)]),
            ("overflow_cap", "overflow_cap", [(0, 0), ("4M", 2**22), ("4 MB", 4e6), ("1.5KiB", 1536)]),
            ("overflow_cap", "overflow_cap", [(2**53 - 1, 2**53 - 1)]),
            (
                "dir",
                "dir",
                [("/a/../b", "/b"), (Path("/a"), "/a"), ("/a://b", "/a:/b"), ("s3://b/runs/", bucket)],
            ),
            ("dir", "dir", [("~", str(self.root)), ("~/a", str(self.root / "a"))]),
            ("dir", "dir", [("~root", str(self.root / "~root")), ("c://a", str(self.root / "c:/a"))]),
        ]:
            for raw, expected in table:
                for code, env in [({name: raw}, {}), ({}, {"RANKZERO_" + name.upper(): str(raw)})]:
                    with self.subTest(name=name, raw=str(raw)[:20], from_code=bool(code)):
                        found, warnings = read(code, env)
                        self.assertEqual((getattr(found, field), warnings), (expected, []))

    def test_an_invalid_value_is_ignored_with_a_warning(self):
        for name, raws, reason in [
            ("name", [True, ["a"]], "not a string"),
            ("name", ["", " "], "empty"),
            ("name", ["n" * 1025], "longer than 1024"),
            ("name", ["a\nb", "a\tb", "a\x7f"], "control characters"),
            ("notes", [True, ["a"]], "not a string"),
            ("notes", ["\r\n"], "empty"),
            ("notes", ["n" * 10_001], "longer than 10000"),
            ("notes", ["a\rb", "a\x1b"], "control characters"),
            ("exit_timeout", [-1, "soon", "1e3", "5 m", 2_147_483.5], "not a number of seconds"),
            ("overflow_cap", [-1, "4 apples", "4 xb", "8192TiB"], "not a size"),
            ("dir", ["gs://b/runs", "AZ://b"], "conditional writes"),
            ("dir", ["https://example.com/runs"], "only local paths and s3://"),
            ("dir", ["s3://"], "must be written as"),
        ]:
            for raw in raws:
                with self.subTest(name=name, raw=str(raw)[:20]):
                    found, [warning] = read({name: raw}, {})
                    self.assertEqual(found, read({}, {})[0])
                    self.assertRegex(warning, r"^init\(%s=\) is .*%s.*; ignored" % (name, reason))

    def test_the_journal_directory_cannot_be_a_url(self):
        self.assertEqual(read({}, {"RANKZERO_SHM_DIR": "/a"})[1], [])
        [warning] = read({}, {"RANKZERO_SHM_DIR": "s3://b"})[1]
        self.assertIn("RANKZERO_SHM_DIR is 's3://b': a URL", warning)

    def test_a_directory_that_is_not_utf8_is_replaced(self):
        found, [warning] = read({"dir": "/a/\udce9"}, {})
        self.assertEqual(os.fsencode(found.dir), "/a/\ufffd".encode())
        self.assertIn("not valid UTF-8", warning)

    def test_a_bucket_mount_is_replaced_by_a_local_directory(self):
        self.use(mock.patch.object(bucket_dir, "proc_file", return_value="b /bucket fuse.s3fs rw 0 0\n"))
        fallback = "/var/tmp/rankzero-runs-%d" % os.getuid()
        for home, expected in [("/home/a", "/home/a/rankzero"), ("/bucket/a", fallback), ("a", fallback)]:
            with self.subTest(home=home), mock.patch.dict(os.environ, HOME=home):
                found, [warning] = read({"dir": "/bucket/runs"}, {})
                self.assertEqual(found.dir, expected)
                self.assertIn("bucket mount (s3fs)", warning)


class Precedence(ClientTest):
    def test_code_comes_first_except_under_rankzero_run(self):
        overruled = ["name is 'env' from RANKZERO_NAME, not 'code'"]
        for launch, code, variable, name, differences, warnings in [
            (None, "code", "env", "code", [], 0),
            (None, None, "env", "env", [], 0),
            (None, " ", "env", "env", [], 1),
            ("RANKZERO_RUN", "code", "env", "env", overruled, 0),
            ("RANKZERO_MEETING", "code", "env", "env", overruled, 0),
            ("RANKZERO_RUN", "same", "same", "same", [], 0),
            ("RANKZERO_RUN", "code", "", "code", [], 0),
            ("RANKZERO_RUN", "code", " ", "code", [], 1),
        ]:
            with self.subTest(launch=launch, code=code, variable=variable):
                found, printed = read({"name": code}, {"RANKZERO_NAME": variable, launch: "1"})
                self.assertEqual((found.name, found.overruled, len(printed)), (name, differences, warnings))

    def test_an_overruled_value_is_shortened_to_one_line(self):
        for notes, shown in [("a\n b", "a b"), ("n" * 100, "n" * 100), ("n" * 101, "n" * 100 + "…")]:
            with self.subTest(length=len(notes)):
                found, _ = read({"notes": notes}, {"RANKZERO_RUN": "1", "RANKZERO_NOTES": "env"})
                self.assertEqual(found.overruled, ["notes is 'env' from RANKZERO_NOTES, not '%s'" % shown])

    def test_variables_of_other_trackers_come_after_ours(self):
        for field, variables in [
            ("project", ["RANKZERO_PROJECT", "COMET_PROJECT_NAME", "MLFLOW_EXPERIMENT_NAME"]),
            ("name", ["RANKZERO_NAME", "COMET_START_EXPERIMENT_NAME"]),
            ("key", ["RANKZERO_KEY", "COMET_EXPERIMENT_KEY"]),
            ("tags", ["RANKZERO_TAGS", "COMET_START_EXPERIMENT_TAGS"]),
            ("group", ["RANKZERO_GROUP"]),
        ]:
            env = {variable: variable for variable in variables}
            for variable in variables:
                with self.subTest(variable=variable):
                    self.assertIn(getattr(read({}, env)[0], field), (variable, [variable]))
                env[variable] = ""

    def test_the_mode_of_init_comes_first_even_under_rankzero_run(self):
        for mode, variable, disabled, warnings in [
            (None, "", False, 0),
            (None, " Disabled", True, 0),
            ("disabled", "enabled", True, 0),
            ("enabled", "disabled", False, 0),
            ("off", "", False, 1),
            ("off", "disabled", True, 1),
        ]:
            with self.subTest(mode=mode, variable=variable):
                env, printed = {"RANKZERO_MODE": variable, "RANKZERO_RUN": "1"}, []
                self.assertIs(settings.is_disabled(mode, env, printed.append), disabled)
                self.assertEqual(len(printed), warnings)

    def test_a_disabled_run_writes_no_journal(self):
        self.assertFalse(settings.is_switched_off())
        os.environ["RANKZERO_MODE"] = "disabled"
        self.assertTrue(settings.is_switched_off())
        rankzero.init().log({"loss": 1})
        self.assertEqual(self.journals(), [])

    def test_an_invalid_variable_does_not_stop_a_run(self):
        os.environ["RANKZERO_OVERFLOW_CAP"] = "much"
        rankzero.init().log({"loss": 1})
        self.assertEqual(self.journal().logged, [(0, {"loss": 1})])
        self.assertIn("RANKZERO_OVERFLOW_CAP is 'much'", self.stderr())
