"""The settings of the comet_ml drop-in, as described in docs/reference/configuration.md."""

import os
from pathlib import Path
from unittest import mock

from rankzero._compat.comet import config_files, settings
from rankzero._compat.comet.settings import ExperimentConfig, get_config, login
from rankzero._logger.agent import NO_API_KEY

from .support import ClientTest


def write(name, content):
    path = Path(name)
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    config_files.entries.cache_clear()
    return path


class CometTest(ClientTest):
    def setUp(self):
        super().setUp()
        self.use(mock.patch.dict(settings.logged_in, clear=True))
        config_files.entries.cache_clear()
        self.addCleanup(config_files.entries.cache_clear)


class Saving(CometTest):
    def test_a_later_process_reads_the_settings_but_no_credentials(self):
        secrets = {"COMET_API_KEY": "hidden", "COMET_URL_OVERRIDE": "https://me:hidden@host/"}
        with mock.patch.dict(os.environ, secrets, COMET_PROJECT_NAME="a # b", OTHER="hidden"):
            get_config()["comet.experiment_key"] = "k" * 32
            get_config().save(directory=".", comet_timeout_http=7)
        settings.logged_in.clear()
        config_files.entries.cache_clear()
        self.assertEqual(get_config("comet.experiment_key"), "k" * 32)
        self.assertEqual(get_config("comet.project_name"), "a # b")
        self.assertEqual(get_config().get_int(None, "comet.timeout.http"), 7)
        self.assertNotIn("hidden", Path(".comet.config").read_text())

    def test_only_force_replaces_a_file_and_it_keeps_a_backup(self):
        path = write(".comet.config", "[comet]\nworkspace = old")
        login(workspace="new")
        with mock.patch.object(settings, "say_once") as say:
            get_config().save(directory=".")
            get_config().save(directory="absent")
        self.assertEqual(say.call_count, 2)
        self.assertIn("old", path.read_text())
        get_config().save(filename=path, force=True)
        self.assertIn("workspace = new", path.read_text())
        self.assertIn("old", Path(".comet.config.bak").read_text())

    def test_an_unsupported_method_warns(self):
        with mock.patch("rankzero._compat.shims.say_once") as say:
            get_config().display()
        self.assertIn("display", str(say.call_args))


class Files(CometTest):
    def test_syntax(self):
        for name, content, project in [
            (".comet.config", "[comet]\nproject_name = a ;b", "a ;b"),
            (".comet.config", "[comet]\nproject_name = a  # b", "a"),
            (".comet.config", '[ comet ] # c\n  "project_name": "a#b" # c', "a#b"),
            (".comet.config", "junk\ncomet.project_name = a=b", "a=b"),
            (".comet.config", "[comet]\n[[start]]\n[[project]]\nname = a", "a"),
            (".comet.config", "[other]\n[[start]]\n[comet_project]\nname = a", "a"),
            (".comet.config", "[other]\nproject_name = a", None),
            (".comet.config", "[comet]\n# project_name = a\nproject_name =", None),
            (".comet.config", "[comet]\r\nproject_name = é\r\n".encode("utf-16"), "é"),
            (".comet.config", "[comet]\rproject_name = é\r".encode("utf-8-sig"), "é"),
            (".env", "junk\nexport COMET_PROJECT_NAME = 'a # b'", "a # b"),
            (".env", "# COMET_PROJECT_NAME=a\ncomet_project_name=a", None),
        ]:
            path = write(name, content)
            with self.subTest(name=name, content=content):
                self.assertEqual(get_config("comet.project_name"), project)
            path.unlink()

    def test_each_source_overrides_the_ones_before_it_unless_it_is_empty(self):
        folders = {"HOME": "home", "RANKZERO_WORKDIR": "job", "COMET_CONFIG": "named"}
        os.environ.update({name: str(self.root / folder) for name, folder in folders.items()})
        previous = None
        inis = [folder + "/.comet.config" for folder in ("home", ".", "job", "named")]
        for name in (*inis, ".env", "job/.env"):
            for value, expected in [("", previous), (name, name)]:
                write(name, "COMET_WORKSPACE=" + value)
                self.assertEqual(get_config("comet.workspace"), expected)
            previous = name
        for value, expected in [("", previous), ("variable", "variable")]:
            os.environ["COMET_WORKSPACE"] = value
            self.assertEqual(get_config("comet.workspace"), expected)
        login(workspace="login")
        login(workspace=None)
        self.assertEqual(get_config("comet.workspace"), "login")
        get_config()["comet.workspace"] = "assigned"
        self.assertEqual(get_config()["comet.workspace"], "assigned")

    def test_comet_config_may_name_a_file(self):
        os.environ["COMET_CONFIG"] = " ~/own.ini "
        write("own.ini", "[comet]\nworkspace = a")
        self.assertEqual(get_config("comet.workspace"), "a")

    def test_an_undecodable_file_is_reported_unless_it_is_for_other_programs(self):
        for name, text, reported in [
            (".env", "CITY=Zürich", False),
            (".env", "COMET_API_KEY=Zürich", True),
            (".comet.config", "[comet]\napi_key = Zürich", True),
        ]:
            with self.subTest(text=text):
                write(name, text.encode("latin-1"))
                self.assertEqual(get_config("comet.api_key"), NO_API_KEY)
                self.assertEqual(name + ": it is ignored" in self.stderr(), reported)
        self.assertNotIn("rich", self.stderr())

    def test_a_warning_is_printed_if_others_can_read_the_api_key_in_use(self):
        warn = self.use(mock.patch.object(settings, "say_once"))
        for key, variable, mode, warns in [
            ("k", "", 0o640, True),
            ("k", "", 0o604, True),
            ("k", "", 0o600, False),
            ("k", "other", 0o644, False),
            ("", "", 0o644, False),
        ]:
            with self.subTest(key=key, variable=variable, mode=oct(mode)):
                warn.reset_mock()
                os.environ["COMET_API_KEY"] = variable
                write(".env", "COMET_API_KEY=" + key).chmod(mode)
                settings.warn_of_readable_key()
                self.assertEqual("chmod 600 %s" % (self.root / ".env") in str(warn.call_args), warns)


class Values(CometTest):
    def test_only_a_missing_api_key_has_a_placeholder(self):
        self.assertEqual([get_config("comet.api_key"), get_config("comet.workspace")], [NO_API_KEY, None])
        login(api_key="k")
        self.assertEqual(get_config("comet.api_key"), "k")

    def test_an_argument_comes_before_the_setting_and_the_default(self):
        os.environ["COMET_A"] = "set"
        config = get_config()
        self.assertEqual(
            [config.get("comet.a", "default"), config.get("comet.b", "default")], ["set", "default"]
        )
        self.assertEqual(config.get_string("given", "comet.a"), "given")
        self.assertEqual(config.get_string(True, "comet.a", not_set_value=True), "set")

    def test_booleans(self):
        for raw, expected in [(" True ", True), ("1", True), ("on", True), ("0", False), (False, False)]:
            with self.subTest(raw=raw):
                login(a=raw)
                self.assertIs(get_config().get_bool(None, "comet.a", not expected), expected)
        self.assertIsNone(get_config().get_bool(None, "comet.b"))

    def test_lists(self):
        for raw, expected in [(None, []), ("a, b, ,", ["a", "b"]), (["a,b ", ""], ["a,b"])]:
            with self.subTest(raw=raw):
                login(a=raw)
                self.assertEqual(get_config()._list("comet.a"), expected)

    def test_offline_directory(self):
        self.assertEqual(ExperimentConfig().offline_directory, ".cometml-runs")
        os.environ["COMET_OFFLINE_DIRECTORY"] = "variable"
        self.assertEqual(ExperimentConfig().offline_directory, "variable")
        self.assertEqual(ExperimentConfig(offline_directory="given").offline_directory, "given")

    def test_the_url_of_an_experiment(self):
        comet = {"COMET_URL_OVERRIDE": "https://user:pw@a.example/clientlib/", "COMET_WORKSPACE": "theirs"}
        ours = {**comet, "RANKZERO_COMET_URL": "https://b.example/", "RANKZERO_WORKSPACE": "ours"}
        for env, workspace, project, url in [
            ({}, None, None, "https://www.comet.com/default/general/k"),
            (comet, "theirs", "a/b c", "https://a.example/theirs/a%2Fb%20c/k"),
            (comet, "given", "p", "https://a.example/given/p/k"),
            (ours, "ours", "p", "https://b.example/ours/p/k"),
        ]:
            with self.subTest(url=url), mock.patch.dict(os.environ, env):
                self.assertEqual(settings.url_of(workspace, project, "k"), url)
