"""A list of runs whose metrics are decoded on first use. See lib/cli/export/run-frames.ts."""

import json
from struct import unpack_from
from typing import Any

Json = dict[str, Any]


class PackedRuns:
    def __init__(self, header: Json, numbers: bytes) -> None:
        self.runs: list[Json] = header["runs"]
        self._layouts: list[str] = header["layouts"]
        self._numbers = numbers
        self._summaries: list[Json] | None = None

    def summaries(self) -> list[Json]:
        """The runs as `rankzero runs --json` prints them."""
        if self._summaries is None:
            layouts = [json.loads("[%s]" % text[1:].replace("\n", ",")) for text in self._layouts]
            self._summaries = []
            for run in self.runs:
                layout, start = run["metrics"]
                metrics = [self._filled(template, start + offset) for template, offset in layouts[layout]]
                self._summaries.append({**run, "metrics": metrics})
        return self._summaries

    def _filled(self, template: Json, offset: int) -> Json:
        metric = dict(template)
        for key, number in zip(("step", "value"), unpack_from("<2d", self._numbers, offset)):
            if template.get(key) == 0:
                # As from JSON, in which a whole number is an int.
                metric[key] = int(number) if number.is_integer() and abs(number) < 2**53 else number
        if "best" in template:
            metric["best"] = self._filled(template["best"], offset + 16)
        return metric
