"""Records from which the aggregator learns how to treat the steps of a process."""

from .._base.format import Kind
from .recorder import Recorder


class StepFacts:
    def __init__(self, recorder: Recorder) -> None:
        self._recorder = recorder
        self._keeps_repeats = False
        self._repeated: set[str] = set()
        self.awaited: str | None = None
        """What the last loaded or saved state waits for, until an optimizer steps."""

    def write_load(self, state: str, has_optimizer: bool) -> bool:
        """Writes the record of `load_state_dict()`, within `submit()`. lib/record/index.ts explains it."""
        self.awaited = "update" if has_optimizer else "value"
        body = {"state": state, "awaits": self.awaited, "followsLineage": True}
        return self._recorder.payload(Kind.resume, body)

    def write_save(self, body: dict[str, object], has_optimizer: bool) -> bool:
        """Writes the record of `state_dict()`, within `submit()`."""
        if has_optimizer:
            self.awaited, body = self.awaited or "end of evaluation", {**body, "awaits": "update"}
        return self._recorder.payload(Kind.checkpoint, body)

    def keep_repeats(self) -> None:
        """Trackers that keep several values of a step get all of this process's from now on."""
        recorder = self._recorder
        if not self._keeps_repeats:
            self._keeps_repeats = True
            recorder.submit("other", None, lambda: recorder.payload(Kind.facts, {"keepsRepeats": True}))

    def note_reading(self) -> None:
        """The script waits to read what it has logged, so its calls must stop waiting for a lower rank."""
        recorder = self._recorder
        recorder.submit("other", None, lambda: recorder.payload(Kind.facts, {"isReading": True}))

    def note_training(self) -> None:
        """An optimizer has stepped, so the weights are no longer those of the last loaded or saved state."""
        recorder = self._recorder
        self.awaited = None
        if recorder.is_open:
            recorder.submit("other", None, lambda: recorder.payload(Kind.facts, {"isTraining": True}))

    def note_repeated(self, name: str) -> None:
        """A value of `name` has replaced one that the script's own tracker would still show."""

        def write() -> bool:
            if self._recorder.payload(Kind.facts, {"repeatedMetric": name}):
                self._repeated.add(name)
            return True

        if name not in self._repeated and self._recorder.is_open:
            self._recorder.submit("log", name, write)
