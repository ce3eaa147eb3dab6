"""Comet's configuration: the arguments of `login()`, `COMET_*` variables, `.env` and `.comet.config`."""

import os
import re
from collections.abc import Sequence
from contextlib import suppress
from typing import Any
from urllib.parse import quote

from ..._logger.agent import NO_API_KEY
from ..shims import missing, say_once
from .config_files import FILE, entries, write

logged_in: dict[str, Any] = {}
"""What the script has set, by the name of the variable."""


class Config:
    """As the result of `comet_ml.get_config()`. Values from variables and files are texts."""

    def __getitem__(self, name: str) -> Any:
        variable = _variable_of(name)
        entry = entries().get(variable)
        found = logged_in.get(variable, os.environ.get(variable) or (entry.value if entry else None))
        # Frameworks skip Comet without an API key, which only the aggregator needs.
        return NO_API_KEY if found is None and variable == "COMET_API_KEY" else found

    def __setitem__(self, name: str, value: Any) -> None:
        logged_in[_variable_of(name)] = value

    def get(self, name: str, default: Any = None) -> Any:
        return self.get_string(None, name, default)

    def _list(self, name: str) -> list[str]:
        found = self[name] or ()
        return [one.strip() for one in (found.split(",") if isinstance(found, str) else found) if one.strip()]

    def get_string(
        self, user_value: Any, config_name: str, default: Any = None, not_set_value: Any = None
    ) -> Any:
        found = self[config_name] if user_value is not_set_value else user_value
        return default if found is None else found

    def get_bool(
        self, user_value: Any, config_name: str, default: Any = None, not_set_value: Any = None
    ) -> Any:
        found = self.get_string(user_value, config_name, default, not_set_value)
        return (
            found.strip().lower() in ("1", "t", "true", "y", "yes", "on") if isinstance(found, str) else found
        )

    def get_int(
        self, user_value: Any, config_name: str, default: Any = None, not_set_value: Any = None
    ) -> int | None:
        found = self.get_string(user_value, config_name, default, not_set_value)
        return None if found is None else int(found)

    get_raw = get_string

    def save(
        self,
        directory: Any = None,
        filename: Any = None,
        save_all: bool = False,
        force: bool = False,
        **more: Any,
    ) -> None:
        """Writes the settings, except for credentials: scripts save them beside results that they upload."""
        path = os.path.join(directory, FILE) if directory is not None else filename
        path = os.path.expanduser(path or os.environ.get("COMET_CONFIG") or "~/" + FILE)
        path = os.path.join(path, FILE) if os.path.isdir(path) else path
        values = {name: self[name] for name in (*entries(), *os.environ, *logged_in)}
        values.update((_variable_of(name), value) for name, value in more.items())
        try:
            write(path, values, force)
        except FileExistsError:
            say_once("comet", "config.save", "%s exists and is unchanged: pass force=True" % path)
        except OSError as error:
            say_once("comet", "config.save", "the settings are not saved (%s)" % error)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return missing("comet", "config." + name)


def get_config(setting: str | None = None) -> Any:
    """Comet's configuration.

    Args:
        setting: A name such as `comet.project_name`, to get only its value.
    """
    return Config() if setting is None else Config()[setting]


def login(
    directory: Any = None, force: bool = False, anonymous: bool = False, *_: Any, **settings: Any
) -> None:
    """Sets defaults for later experiments of this process. It never prompts, and writes no file.

    Args:
        directory: Ignored.
        force: Ignored.
        anonymous: Ignored.
        **settings: Such as `project_name` and `workspace`.
    """
    logged_in.update(
        (_variable_of("comet." + name), one) for name, one in settings.items() if one is not None
    )


class ExperimentConfig:
    """The further arguments of `Experiment`, for `start()`."""

    def __init__(
        self,
        disabled: bool = False,
        name: str | None = None,
        tags: Sequence[str] | None = None,
        **more: Any,
    ) -> None:
        self.disabled = disabled
        self.name = name
        self.tags = tags
        vars(self).update(more)
        self.offline_directory = more.get("offline_directory") or get_config("comet.offline_directory")
        # Lightning saves its checkpoints there.
        self.offline_directory = self.offline_directory or ".cometml-runs"


def _variable_of(name: str) -> str:
    return name.upper().replace(".", "_")


def chosen_workspace(given: Any) -> str | None:
    """`--workspace`, the argument, `login()` or the variable. The backend reads the files itself."""
    sources = (os.environ.get("RANKZERO_WORKSPACE"), given, logged_in.get("COMET_WORKSPACE"))
    return next((str(one) for one in (*sources, os.environ.get("COMET_WORKSPACE")) if one), None)


def url_of(workspace: str | None, project: str | None, key: str) -> str:
    """Comet's address of an experiment. Without a `workspace`, it is in the default one of the API key."""
    server = (
        os.environ.get("RANKZERO_COMET_URL") or get_config("comet.url_override") or "https://www.comet.com"
    )
    server = re.sub(r"(?<=//)[^/]*@|(/clientlib)?/*$", "", server)
    project = "general" if project in (None, "", "default") else project  # As in the backend.
    parts = (quote(str(part or "default"), safe="") for part in (workspace, project, key))
    return "/".join((server, *parts))


def warn_of_readable_key() -> None:
    """For a job without `rankzero run`, which has its own warning."""
    entry = entries().get("COMET_API_KEY")
    with suppress(OSError):
        if entry and not os.environ.get("COMET_API_KEY") and os.stat(entry.path).st_mode & 0o044:
            say_once("comet", "API key", "other users can read it: run chmod 600 " + entry.path)
