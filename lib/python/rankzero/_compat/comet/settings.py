"""Comet's configuration: the arguments of `login()`, `COMET_*` variables and `.comet.config` files."""

import codecs
import os
from configparser import Error as IniError
from configparser import RawConfigParser
from functools import lru_cache
from typing import Any, Dict, Optional, Sequence

from ..._logger.agent import NO_API_KEY
from ..shims import say_once

FILE = ".comet.config"

logged_in: Dict[str, Any] = {}
"""What the script has set, by the name of the variable."""


class Config:
    """As the result of `comet_ml.get_config()`. Values from variables and files are texts."""

    def __getitem__(self, name: str) -> Any:
        variable = _variable_of(name)
        found = logged_in.get(variable, os.environ.get(variable) or _in_files().get(variable))
        # Frameworks skip Comet without an API key, which only the aggregator needs.
        return NO_API_KEY if found is None and variable == "COMET_API_KEY" else found

    def __setitem__(self, name: str, value: Any) -> None:
        logged_in[_variable_of(name)] = value

    def get(self, name: str, default: Any = None) -> Any:
        return self.get_string(None, name, default)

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


def get_config(setting: Optional[str] = None) -> Any:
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
        name: Optional[str] = None,
        tags: Optional[Sequence[str]] = None,
        **more: Any,
    ) -> None:
        self.disabled, self.name, self.tags = disabled, name, tags
        vars(self).update(more)
        self.offline_directory = more.get("offline_directory") or get_config("comet.offline_directory")
        # Lightning saves its checkpoints there.
        self.offline_directory = self.offline_directory or ".cometml-runs"


def _variable_of(name: str) -> str:
    return name.upper().replace(".", "_")


@lru_cache(maxsize=None)
def _in_files() -> Dict[str, str]:
    named = os.path.expanduser(os.environ.get("COMET_CONFIG", ""))
    found: Dict[str, str] = {}
    for path in (os.path.expanduser("~/" + FILE), FILE, os.path.join(named, FILE), named):
        if os.path.isfile(path):
            found.update(_read(path))
    return found


def _read(path: str) -> Dict[str, str]:
    parser = RawConfigParser(strict=False, inline_comment_prefixes=("#",))
    try:
        with open(path, "rb") as file:
            data = file.read()
        is_wide = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
        parser.read_file(
            line.strip() for line in data.decode("utf-16" if is_wide else "utf-8-sig").splitlines()
        )
    except (OSError, ValueError, IniError) as error:
        # The text of the error may quote an API key.
        say_once(
            "comet", path, "it is ignored, because it is no readable INI file (%s)" % type(error).__name__
        )
        return {}
    return {
        _variable_of("%s.%s" % (section, name)): value.strip("'\"")
        for section in parser.sections()
        for name, value in parser.items(section)
    }
