"""Attaches our integrations to the frameworks that comet_ml logs by default."""

import inspect
import sys
from collections.abc import Callable
from functools import partial, wraps
from importlib import import_module
from types import SimpleNamespace
from typing import Any

from ..._base.interrupts import is_foreign
from ..._base.patches import replace
from ..._diagnosis.imports import when_imported
from ..._logger.trainings import INTO
from ..shims import say_once
from . import boosting
from .experiment import Experiment, autologged_experiment
from .fits import shown
from .labels import LOCAL

Function = Callable[..., Any]

_fitting: list[Any] = []
"""The estimator of the outermost `fit()`. Those that it fits in turn, perhaps in threads, are not logged."""
_inner_params: dict[str, Any] = {}
"""comet_ml logs those too, each over the one before, so Comet gets the last value of each name."""

WRITER = "torch.utils.tensorboard"
_followed: set[str] = set()
"""comet_ml patches only the frameworks that are imported after it."""


def install() -> None:
    _followed.update({"keras", "xgboost", "lightgbm", "sklearn", "torch", WRITER}.difference(sys.modules))
    if WRITER in _followed:
        when_imported(WRITER, _guarded("TensorBoard", _patch_writer))
    when_imported("keras", lambda keras: _add_callback(keras.Model, "fit", "keras"))
    when_imported("xgboost", lambda _: _patch_train("xgboost", "training"))
    when_imported("lightgbm", lambda _: _patch_train("lightgbm", "engine"))
    when_imported("sklearn.base", _patch_estimators)
    when_imported("torch", _guarded("PyTorch", _patch_backward))


def _patch_backward(torch: Any) -> None:
    # Lazy, since they load a part of the probe.
    from .graphs import Models
    from .loss import LossHooks

    hooks = LossHooks(torch, "torch" in _followed)
    hooks.describe_model = _guarded("the model graph", Models(torch).describe)


def _patch_writer(_: Any) -> None:
    from .summary_writer import patch  # Lazy, for a fast start-up.

    # `--take tensorboard` replaces the module that was imported.
    patch(sys.modules[WRITER].SummaryWriter, partial(_guarded, "TensorBoard"))


def _guarded(framework: str, function: Function, otherwise: Callable[..., Any] = lambda *_: None) -> Function:
    """The script has not asked for these calls, so none may fail it."""

    @wraps(function)
    def call(*args: Any, **kwargs: Any) -> Any:
        try:
            return function(*args, **kwargs)
        except Exception as error:
            if is_foreign(error):
                raise
            why = "values are missing (%s: %s)" % (type(error).__name__, error)
            say_once("comet", "automatic logging of " + framework, why)
            return otherwise(*args)

    return call


def _patch_train(package: str, module: str) -> None:
    home = sys.modules["%s.%s" % (package, module)]
    original = home.train
    _add_callback(home, "train", package)
    for user in (sys.modules[package], sys.modules.get(package + ".sklearn")):
        if user is not None and getattr(user, "train", None) is original:
            vars(user)["train"] = home.train


def _add_callback(owner: Any, name: str, framework: str) -> None:
    original = getattr(owner, name)
    at = list(inspect.signature(original).parameters).index("callbacks")
    with_ours = _guarded(framework, _with_callback)

    def train(*args: Any, **kwargs: Any) -> Any:
        experiment = autologged_experiment()
        if experiment is not None:
            given = args[at] if len(args) > at else kwargs.get("callbacks")
            callbacks = with_ours(framework, experiment, given, args[0] if args else kwargs.get("params"))
            if callbacks is not None and len(args) > at:
                args = (*args[:at], callbacks, *args[at + 1 :])
            elif callbacks is not None:
                kwargs["callbacks"] = callbacks
        return original(*args, **kwargs)

    replace(owner, name, train)


def _with_callback(framework: str, experiment: Experiment, given: Any, first: Any) -> Any:
    """None if the script has our callback already. Ours is first, because early stopping skips later ones.

    `first` is the first argument of the call: Keras's model, or a booster's parameters.
    """
    ours = import_module("rankzero." + framework)
    if hasattr(given, "callbacks"):
        raise TypeError("a CallbackList cannot be extended: pass a list")
    others = [] if given is None else list(given) if isinstance(given, (list, tuple, set)) else [given]
    own = next((one for one in others if getattr(one, "__module__", "") == ours.__name__), None)
    if own is not None:
        if not (hasattr(own, "_is_from_comet") and experiment._sdk.has_backend):
            return None
        _keep_local(experiment, own)
        return _with_points(experiment, others)
    fit = experiment._fit_of(first if framework == "keras" else None)
    is_followed = framework in _followed
    if framework == "keras":
        if experiment._wants_histograms:
            say_once("comet", "automatic histograms", "they are not recorded: call log_histogram_3d()")
        callbacks = [_guarded_methods(framework, ours.RankzeroCallback(**{INTO: fit})), *others]
        # Without the series of comet_ml, a later `sync --backend comet` needs the rows.
        if not (is_followed and experiment._sdk.has_backend):
            return callbacks
        fit.label_of = lambda *_: LOCAL
        return _with_points(experiment, callbacks)
    if is_followed:
        fit.label_of = partial(boosting.label_of, experiment, framework)
    if framework == "lightgbm":
        follower = [boosting.lightgbm_callback(experiment)] if is_followed else []
        return [
            *(_guarded(framework, one) for one in (*follower, ours.log_evaluation(**{INTO: fit}))),
            *others,
        ]
    follower = [boosting.xgboost_callback(experiment, first)] if is_followed else []
    added = (*follower, ours.RankzeroCallback(**{INTO: fit}))
    return [*(_guarded_methods(framework, one) for one in added), *others]


def _with_points(experiment: Experiment, callbacks: list[Any]) -> list[Any]:
    from .keras_points import BatchCounter, Points  # Lazy, since it imports Keras.

    points = _guarded_methods("keras", Points(experiment))
    return [_guarded_methods("keras", BatchCounter(points)), *callbacks, points]


def _keep_local(experiment: Experiment, callback: Any) -> None:
    """Keeps the rows of `get_callback("keras")` from Comet, where they would mix with its own series."""
    log = partial(type(callback)._log, callback)

    def labelled(values: Any, step: int) -> None:
        experiment._sdk.declare(values, LOCAL)
        log(values, step)

    callback._log = labelled


def _guarded_methods(framework: str, callback: Any) -> Any:
    for name in vars(type(callback)):
        if name in ("before_training", "after_training"):
            setattr(callback, name, _guarded(framework, getattr(callback, name), lambda booster: booster))
        elif name.startswith(("on_", "after_")):
            setattr(callback, name, _guarded(framework, getattr(callback, name)))
    return callback


def _patch_estimators(base: Any) -> None:
    root = base.BaseEstimator

    def on_subclass(kind: Any, /, **options: Any) -> None:
        super(root, kind).__init_subclass__(**options)
        _patch_fit(kind)

    if "__init_subclass__" not in vars(root):
        root.__init_subclass__ = classmethod(on_subclass)
    kinds = {root}
    while kinds:
        kind = kinds.pop()
        kinds.update(kind.__subclasses__())
        _patch_fit(kind)


def _patch_fit(kind: type) -> None:
    original: Any = vars(kind).get("fit")
    is_sklearn = kind.__module__.startswith("sklearn.")
    if not is_sklearn or not inspect.isfunction(original) or hasattr(original, "_is_logged"):
        return
    # Metrics fit the encoders of labels, so only Comet gets their parameters.
    log = _log_params if kind.__module__.endswith("._label") else _log_estimator

    def fit(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        experiment = autologged_experiment()
        if experiment is None:
            return original(self, *args, **kwargs)
        if _fitting:
            result = original(self, *args, **kwargs)
            _guarded("scikit-learn", _note_params)(experiment, self)
            return result
        _fitting.append(self)
        _inner_params.clear()
        try:
            result = original(self, *args, **kwargs)
        finally:
            _fitting.pop()
        _guarded("scikit-learn", log)(experiment, self)
        return result

    replace(kind, "fit", fit)
    vars(fit)["_is_logged"] = True


def _note_params(experiment: Experiment, estimator: Any) -> None:
    if "sklearn" in _followed and experiment.auto_param_logging and experiment._sdk.own_records() is not None:
        params = estimator.get_params()
        hidden = {"steps", *(step[0] for step in params.get("steps") or ())}
        _inner_params.update({name: one for name, one in params.items() if name not in hidden})
        for step, model in (step[:2] for step in params.get("steps") or ()):
            own = model.get_params() if hasattr(model, "get_params") else {}
            _inner_params.update({"%s_%s" % (step, name): one for name, one in own.items()})


def _log_params(experiment: Experiment, estimator: Any) -> None:
    _note_params(experiment, estimator)
    allowed = experiment._automatic_params("scikit-learn", _inner_params)
    experiment._sdk.add_params({name: shown(one) for name, one in allowed.items()}, experiment.context)
    _inner_params.clear()


def _log_estimator(experiment: Experiment, estimator: Any) -> None:
    """The callback is not set on the estimator, where it would be pickled with the model."""
    _log_params(experiment, estimator)
    ours = import_module("rankzero.sklearn").RankzeroCallback
    if any(isinstance(one, ours) for one in getattr(estimator, "_skl_callbacks", ())):
        return
    fit = experiment._fit_of(None)
    callback, context = ours(**{INTO: fit}), SimpleNamespace(parent=None)
    callback.setup(estimator, context)
    callback.on_fit_task_end(estimator, context)
    for name, step in getattr(estimator, "steps", ()):
        if hasattr(step, "get_params"):
            fit.params({"%s_%s" % (name, key): value for key, value in step.get_params(deep=False).items()})
