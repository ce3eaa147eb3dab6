"""The methods of comet_ml.Experiment that log metrics, parameters and epochs."""

from collections import abc, defaultdict
from collections.abc import Iterable, Mapping
from typing import Any

from ..._base.fields import fields_of
from ..._base.values import columns_of, number_of
from ...types import Run
from ..lightning.current import current
from ..repeats import LatestValue, is_timer
from .conversions import NESTING_MAX, added, metric_value, other_attributes, parameter_prefix, whole_paths
from .files import Files, safe
from .fits import Fits
from .labels import LOCAL
from .records import Records, records_of


class Values(Files):
    def __init__(self) -> None:
        super().__init__()
        self.params: dict[str, Any] = {}
        self.metrics: dict[str, Any] = {}
        self._row_epoch: int | None = None
        """The metric `epoch`. Unlike `curr_epoch`, it follows `log_current_epoch()` too."""
        self._latest: dict[str, LatestValue] = defaultdict(LatestValue)
        self._fits: Fits | None = None
        self._unlogged_epoch: dict[str, Any] = {}
        """Waits for the next metrics, which give it a step."""
        self._epoch_step: int | None = None

    @safe
    def log_metric(
        self,
        name: Any,
        value: Any,
        step: int | None = None,
        epoch: int | None = None,
        include_context: bool = True,
    ) -> None:
        self._log_values({str(name): value}, None, step, epoch, include_context)

    @safe
    def log_metrics(
        self,
        dic: Mapping[str, Any],
        prefix: str | None = None,
        step: int | None = None,
        epoch: int | None = None,
        include_context: bool = True,
    ) -> None:
        self._log_values(dic, prefix, step, epoch, include_context)

    def _log_values(
        self, dic: Mapping[str, Any], prefix: Any, step: int | None, epoch: Any, include_context: bool
    ) -> None:
        if step is not None:
            self.set_step(step)
        records = records_of(self._run)
        self._set_epoch(records, epoch)
        context = self.context if include_context else None
        before = "%s_" % context if context else ""
        if prefix:
            before += "%s_" % prefix
        values: dict[str, Any] = {}
        are_floats = True
        for name, value in dic.items():
            if type(value) is not float:
                value, are_floats = metric_value(value), False
            values[before + str(name)] = value
        self.metrics.update(values)
        if self._run is not None:
            # A step that was set is that of the next call. Later ones that name none go on from there, where
            # Comet keeps several values for one step.
            step, self._is_new = self._step if self._is_new else None, False
            epoch_values, self._unlogged_epoch = self._unlogged_epoch, {}
            if epoch_values and "epoch" not in values:
                self._sdk.declare(epoch_values, LOCAL)
            names: Iterable[str] = values
            if not are_floats:
                self._take_text(self._run, values, context)
                names, _ = columns_of(values) or ((), ())
            label = self._sdk.label(context, step)
            if records is not None:
                records.declare(names, label)
            row = {**epoch_values, **values} if epoch_values else values
            if current.log is None:
                self._run.log(row, step=step)
            else:
                current.log(self._run, row, step, label)
            self._note_repeats(self._run, values, step, before + "epoch")
        if self._fits is not None:
            for name in values:
                self._fits.last_steps.pop(name, None)

    def _take_text(self, run: Run, values: dict[str, Any], context: str | None) -> None:
        """Removes the text from `values`. Comet shows it in its tables."""
        text = {name: values.pop(name) for name, value in list(values.items()) if type(value) is str}
        if not text:
            return
        start = len(str(context)) + 1 if context else 0
        self._sdk.add_points({name[start:]: one for name, one in text.items()}, self._sdk.label(context))
        run._refuse("comet text", text)

    def _note_repeats(self, run: Run, values: Mapping[str, Any], step: int | None, exempt: str) -> None:
        step = getattr(run, "_step", None) if step is None else step
        for name, value in values.items():
            is_repeat = step is not None and name != exempt and self._latest[name].replace(step, value)
            if is_repeat and not is_timer(name):
                run._note_repeated(name)

    @safe
    def log_parameter(self, name: Any, value: Any, step: int | None = None) -> None:
        self.log_parameters({str(name): value}, None, step, False)

    @safe
    def log_parameters(
        self,
        parameters: Mapping[str, Any],
        prefix: str | None = None,
        step: int | None = None,
        nested_support: bool = True,
    ) -> None:
        self._move_to(step)
        before = parameter_prefix(prefix)
        fields = fields_of(parameters)
        items = dict(getattr(parameters, "__dict__", parameters) if fields is None else fields)
        values = {self._in_context(before + str(name)): value for name, value in items.items()}
        is_mapping = isinstance(parameters, abc.Mapping)
        depth = NESTING_MAX if nested_support and is_mapping and "hydra" not in items else 1
        self.params.update({name: added(self.params.get(name), one, depth) for name, one in values.items()})
        records = records_of(self._run)
        if records is None:
            return
        # The aggregator adds to the sections, since an earlier process may have logged them.
        whole = list(whole_paths(values, depth))
        label = {"whole": whole, "context": str(self.context or ""), "isAdded": True}
        records.run._attachments.params(values, label)
        if not is_mapping and hasattr(parameters, "__dict__") and self._sdk.own_records() is not None:
            others = other_attributes(parameters, items)
            self._sdk.add_params({before + name: one for name, one in others.items()}, self.context)

    @safe
    def set_epoch(self, epoch: int | None) -> None:
        """A change of it is the metric `epoch`, at the step that was set, or that of the next metrics."""
        self._set_epoch(records_of(self._run), epoch)

    def _set_epoch(self, records: Records | None, epoch: Any, is_label: bool = True) -> None:
        if epoch is not None and type(epoch) is not int:
            # Read once, since it may be on a device.
            number = number_of(epoch)[0]
            epoch = epoch if number is None else int(number) if number.is_integer() else number
        if records is not None:
            records.declare_epoch(self._row_epoch if epoch is None else epoch)
        if epoch is not None and is_label:
            self._sdk.move(epoch=epoch)
        if epoch is None or epoch == self._row_epoch:
            return
        self._row_epoch = epoch
        self._unlogged_epoch = {"epoch": epoch}
        if self._run is not None and self._step not in (None, self._epoch_step):
            self._epoch_step, self._unlogged_epoch = self._step, {}
            self._sdk.declare(["epoch"], LOCAL)
            self._run.log({"epoch": epoch}, step=self._step)

    @safe
    def log_current_epoch(self, value: int) -> None:
        self._set_epoch(records_of(self._run), value, is_label=False)
        self._sdk.add_points({"curr_epoch": self._row_epoch}, {"step": None})

    @safe
    def log_epoch_end(self, epoch_cnt: int, step: int | None = None) -> None:
        self._move_to(step)
        self.set_epoch(epoch_cnt)
