"""What a script chooses for its tracker reaches the run's first record, with the SDK's precedence."""

import json
import os
from pathlib import Path
from unittest import mock

import rankzero
from rankzero import comet, wandb
from rankzero._base.format import Kind
from rankzero._compat.comet import config_files, keys, settings
from rankzero._compat.destinations import owner_of
from rankzero._compat.wandb.stored_settings import stored_project
from rankzero._media.convert import comet_key
from rankzero._reader import frames

from .drop_ins import CometTest, DropInTest


class CometChoicesTest(CometTest):
    def setUp(self):
        super().setUp()
        self.use(mock.patch.dict(settings.logged_in, clear=True))
        self.addCleanup(config_files.entries.cache_clear)

    def choices(self):
        return self.take_journal().bodies(Kind.open)[0].get("choices", {})

    def test_the_workspace(self):
        variable = {"COMET_WORKSPACE": "variable"}
        for given, env, expected in [
            (None, {}, None),
            (None, variable, "variable"),
            ("given", variable, "given"),
            ("given", {**variable, "RANKZERO_WORKSPACE": "flag"}, "flag"),
        ]:
            with self.subTest(expected), mock.patch.dict(os.environ, env):
                self.assertEqual(self.start(workspace=given).workspace, expected)
                self.assertEqual(self.choices().get("cometWorkspace"), expected)

    def test_any_source_turns_a_switch_off(self):
        config = comet.ExperimentConfig(log_env_gpu=False)
        by_position = (None, None, None, *[True] * 5, None, False)
        for start, env, text, expected in [
            (self.start, {}, "", None),
            (lambda: self.start(log_git_metadata=False), {}, "", ["git_metadata"]),
            (lambda: comet.Experiment(*by_position), {}, "", ["env_details"]),
            (lambda: comet.start(experiment_config=config), {}, "", ["env_gpu"]),
            (lambda: self.start(log_env_cpu=True), {"COMET_AUTO_LOG_ENV_CPU": "false"}, "", ["env_cpu"]),
            (self.start, {}, "[comet_auto_log]\nenv_host = false\n", ["env_host"]),
        ]:
            with self.subTest(expected), mock.patch.dict(os.environ, env):
                Path(".comet.config").write_text(text)
                config_files.entries.cache_clear()
                start()
                self.assertEqual(self.choices().get("cometOff"), expected)

    def test_an_active_run_gets_the_switches_but_not_the_workspace(self):
        rankzero.init()
        self.start(log_env_details=False, workspace="team")
        self.assertIn("workspace is ignored", self.stderr())
        self.assertIn({"choices": {"cometOff": ["env_details"]}}, self.take_journal().bodies(Kind.facts))

    def test_the_ignore_lists_apply_to_what_a_framework_logs(self):
        env = {"COMET_LOGGING_PARAMETERS_IGNORE": "hf:data", "COMET_LOGGING_METRICS_IGNORE": "hf:secret"}
        with mock.patch.dict(os.environ, env):
            experiment = self.start()
        experiment._log_parameters({"data": "x", "lr": 1}, framework="hf")
        experiment._log_metrics({"secret": 1, "loss": 2}, framework="hf")
        experiment._log_metrics({"secret": 3}, framework="other")
        self.assertEqual((experiment.params, experiment.metrics), ({"lr": 1}, {"loss": 2, "secret": 3}))


class WandbChoicesTest(DropInTest):
    def test_an_event_is_stored_as_text(self):
        self.addCleanup(wandb.teardown)
        wandb.init().log_event("checkpoint", "saved", attributes={"epoch": 1})
        lines = [body["line"] for body in self.take_journal().bodies(Kind.text)]
        self.assertEqual(lines, ["event checkpoint (info) saved {'epoch': 1}"])

    def setUp(self):
        super().setUp()
        self.use(mock.patch.multiple(wandb, run=None, config={}, summary={}))
        for folder in ("wandb", "runs/named", ".config/wandb"):
            os.makedirs(folder)
        Path("runs/named/status.json").write_text(json.dumps({"project": "flag"}))

    def test_the_entity_and_the_project(self):
        Path(".config/wandb/settings").write_text("[default]\nentity = user\n")
        both = b"[default]\nentity = file\nproject = file\n"
        env = {"WANDB_ENTITY": "env", "WANDB_PROJECT": "env"}
        held = {"settings": {"entity": "held", "project": "held"}}
        for content, options, variables, expected in [
            (b"\xff\nproject", {}, {}, ("user", None)),
            (both, {}, {}, ("file", "file")),
            (b"\xef\xbb\xbf" + both.replace(b"\n", b"\r\n"), {}, {}, ("file", "file")),
            (both, {}, {"RANKZERO_RUN": "named"}, ("file", None)),
            (both, {}, env, ("env", "env")),
            (both, held, env, ("held", "held")),
            (both, {**held, "entity": "given", "project": "given"}, env, ("given", "given")),
        ]:
            with self.subTest(expected), mock.patch.dict(os.environ, variables):
                Path("wandb/settings").write_bytes(content)
                with wandb.init(**options) as run:
                    self.assertEqual(run.entity, expected[0])
                [opened] = self.take_journal().bodies(Kind.open)
                self.assertEqual((opened["choices"]["wandbEntity"], opened.get("project")), expected)

    def test_a_resumed_run_reports_where_it_is(self):
        run = mock.Mock(resumed=True, dir=str(self.root / "runs/named"))
        for row, expected in [
            ({"name": "comet"}, "chosen"),
            ({"name": "wandb"}, ""),
            ({"name": "wandb", "owner": "first"}, "first"),
            ({"name": "wandb", "link": "https://wandb.ai/me/p/runs/id"}, "me"),
        ]:
            with self.subTest(row):
                Path("runs/named/status.json").write_text(json.dumps({"backends": [row]}))
                self.assertEqual(owner_of(run, "wandb", "chosen"), expected)

    def test_a_run_in_the_default_project_resumes_there(self):
        Path("wandb/settings").write_text("[default]\nproject = file\n")
        self.use(mock.patch.object(frames, "ask_json", return_value=[{"key": "old", "project": "default"}]))
        self.assertEqual([stored_project(one) for one in ("old", "new", None)], [None, "file", "file"])
        with mock.patch.dict(os.environ, RANKZERO_KEY="old", RANKZERO_RESUME="allow"):
            self.assertIsNone(stored_project(None))
        for term, expected in [(1, "file"), (2, None)]:
            Path("runs/named/status.json").write_text(json.dumps({"project": "default", "term": term}))
            with mock.patch.dict(os.environ, RANKZERO_RUN="named"):
                self.assertEqual(stored_project(None), expected)


class ExperimentKeyTest(DropInTest):
    def test_each_key_continues_its_own_run(self):
        runs = [
            {"dir": "runs/old", "project": "p", "key": "baseline"},
            {"dir": "runs/first", "project": "p", "key": "baseline", "cometKey": comet_key("first")},
            {"dir": "runs/last", "project": "p", "key": "baseline", "cometKey": comet_key("last")},
            {"dir": "runs/other", "project": "q", "key": "named", "cometKey": comet_key("other")},
        ]
        self.use(mock.patch.object(keys, "_runs", return_value=runs))
        for key, expected in [
            (comet_key("baseline"), ("old", "p")),
            (comet_key("first"), ("first", "p")),
            (comet_key("last"), ("baseline", "p")),
            ("baseline", ("baseline", "p")),
            (comet_key("other"), ("named", "q")),
            (comet_key("named"), ("named", "q")),
        ]:
            with self.subTest(expected):
                options = keys.options_for(key, None)
                self.assertEqual((options["key"], options["project"]), expected)
