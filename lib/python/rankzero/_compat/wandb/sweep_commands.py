"""`wandb sweep FILE` and `wandb agent ID` under `--take wandb`. wandb's command line parses their options."""

import json
import os
import sys
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from typing import Any

from ..._base.messages import say_line
from ..._rank.supervisor_env import MARK
from . import sweeps
from .names import Error

SERVER_OPTIONS = ("update", "stop", "cancel", "pause", "resume", "controller")


def install(cli: Any) -> None:
    """`cli` is the module `wandb.cli.cli`."""
    cli.sweep.callback, cli.agent.callback = _command(_sweep), _command(_agent)


def _command(work: Callable[..., None]) -> Callable[..., None]:
    def command(**options: Any) -> None:
        try:
            work(**options)
        except Error as error:
            say_line(None, str(error))
            sys.exit(1)

    return command


def _sweep(config_yaml_or_sweep_id: str, **options: Any) -> None:
    _discard_run()
    for name in filter(options.get, SERVER_OPTIONS):
        raise Error("wandb sweep --%s needs the W&B server, so nothing has changed. Omit it." % name)
    yaml = import_module("yaml")
    try:
        with open(config_yaml_or_sweep_id, "rb") as file:
            config = dict(yaml.safe_load(file) or {})
    except (OSError, TypeError, ValueError, yaml.YAMLError) as error:
        raise Error(
            "cannot read %s, so no sweep was created: %s" % (config_yaml_or_sweep_id, error)
        ) from None
    if not config:
        why = "%s is empty, so no sweep was created. Add the sweep's program, method and parameters to it."
        raise Error(why % config_yaml_or_sweep_id)
    config.update((name, options[name]) for name in ("program", "name", "project") if options.get(name))
    key = sweeps.sweep(config)
    # Launch scripts look for these lines.
    sys.stderr.write(
        "wandb: Creating sweep with ID: %s\nwandb: Run sweep agent with: wandb agent %s\n" % (key, key)
    )


def _agent(sweep_id: str, count: int | None = None, project: str | None = None, **_: Any) -> None:
    started = sweeps.run_agent(sweep_id, None, count, lambda: None, project)
    if not started:
        _discard_run()
    if started is None:
        sys.exit(1)


def _discard_run() -> None:
    """`rankzero run` has opened a run for this command, which logs nothing. See lib/lock/resume.ts."""
    if os.environ.get(MARK, "").split(":")[0] == str(os.getppid()):
        with suppress(KeyError, OSError):
            path = os.path.join(os.environ["RANKZERO_DIR"], os.environ["RANKZERO_RUN"], "unused.json")
            if "RANKZERO_ATTACHED" not in os.environ:
                with open(path, "w", encoding="utf-8") as file:
                    json.dump({}, file)
