"""Finds the PyTorch model for Comet's Graph tab."""

from typing import Any
from weakref import WeakValueDictionary

from ..._diagnosis.patching import Patcher


class Models:
    """Notes each module that gets a parameter or a submodule. It patches nothing, and keeps none alive."""

    def __init__(self, torch: Any) -> None:
        patcher = Patcher(torch)
        self._modules: WeakValueDictionary[int, Any] = WeakValueDictionary()
        modules, is_traced = self._modules, patcher.is_traced

        def note(module: Any, *_: Any) -> None:
            if not is_traced():
                modules.setdefault(id(module), module)

        patcher.hide(note)
        hooks = torch.nn.modules.module
        hooks.register_module_module_registration_hook(note)
        hooks.register_module_parameter_registration_hook(note)

    def describe(self) -> str | None:
        """The text of the outermost module with the most submodules, the earliest of equal ones."""
        alive = list(self._modules.values())
        inner = {id(child) for module in alive for child in module.children()}
        roots = [module for module in alive if id(module) not in inner]
        return str(max(roots, key=lambda root: sum(1 for _ in root.modules()))) if roots else None
