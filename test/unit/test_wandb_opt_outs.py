"""The settings with which a wandb script keeps data from W&B."""

import os
import tempfile
from pathlib import Path
from unittest import TestCase, mock

from rankzero._compat.wandb.config import selected
from rankzero._compat.wandb.names import Settings
from rankzero._compat.wandb.opt_outs import opt_outs_of


class OptOuts(TestCase):
    def test_arguments_precede_variables_and_files(self):
        cases = [
            (None, {}, "", []),
            (Settings(disable_git=True, _disable_meta=True), {}, "", ["disable_git", "x_disable_meta"]),
            ({"disable_git": False}, {"WANDB_DISABLE_GIT": "true"}, "", []),
            (None, {"WANDB__DISABLE_STATS": "1"}, "x_disable_stats = false", ["x_disable_stats"]),
            (None, {}, "ignore_globs = *.a,*.b", ["ignore_globs=*.a", "ignore_globs=*.b"]),
            ({"x_save_requirements": False, "host": os.uname().nodename}, {}, "", ["x_save_requirements"]),
            ({"x_stats_keep": ("*",), "x_stats_drop": ["host.network"]}, {}, "", ["x_stats_drop"]),
            ({"x_stats_keep": []}, {}, "", ["x_stats_keep"]),
            ({"host": "cluster", "console": "off"}, {}, "", ["console", "host=cluster"]),
        ]
        for settings, variables, stored, expected in cases:
            with self.subTest(expected), tempfile.TemporaryDirectory() as folder:
                Path(folder, "settings").write_text("[default]\n" + stored)
                env = {"WANDB_DIR": folder, "WANDB_CONFIG_DIR": folder, **variables}
                with mock.patch.dict(os.environ, env, clear=True):
                    self.assertEqual(opt_outs_of(settings), expected)

    def test_config_keys(self):
        config = {"lr": 1, "patient": 2}
        for options in ({"config_exclude_keys": ["patient"]}, {"config_include_keys": ["lr"]}):
            self.assertEqual(selected(config, options), {"lr": 1})
