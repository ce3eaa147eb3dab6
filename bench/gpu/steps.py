"""Times training steps with one logger, and writes `result.json`. run.py starts it.

Usage: steps.py LOGGER DEVICE SIZE. The size is `full`, or `tiny` to check that the benchmark works.
"""

import itertools
import json
import statistics
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch
from torch import nn

Values = dict[str, Any]
Update = Callable[[], Values]

LOGGER, DEVICE, IS_TINY = sys.argv[1], torch.device(sys.argv[2]), sys.argv[3] == "tiny"
BLOCKS = 2 if IS_TINY else 7
"""The first warms up."""


def open_logger() -> Any:
    if LOGGER == "rankzero":
        import rankzero

        return rankzero.init().log
    if LOGGER == "wandb":
        import wandb

        return wandb.init(mode="offline").log
    if LOGGER == "item":
        return lambda values, step: [each.item() for each in values.values()]
    return lambda values, step: None


def update_of(model: Any, inputs: Any, is_captured: bool = False) -> Update:
    model, inputs = model.to(DEVICE), inputs.to(DEVICE)
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-4, fused=True, capturable=is_captured)

    def update() -> Values:
        optimizer.zero_grad()
        with torch.autocast(DEVICE.type, torch.bfloat16, enabled=not IS_TINY, cache_enabled=not is_captured):
            errors = model(inputs).float() - 1
        loss = errors.square().mean()
        loss.backward()
        norm = nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()
        return {"loss": loss.detach(), "norm": norm, "accuracy": (errors.abs() < 0.5).float().mean()}

    return update


def transformer() -> Update:
    """As large as GPT-2 small, so the GPU sets the pace."""
    width, layers, length = (24, 1, 8) if IS_TINY else (768, 12, 1024)
    layer = nn.TransformerEncoderLayer(width, 12, 4 * width, dropout=0, batch_first=True, norm_first=True)
    model = nn.TransformerEncoder(layer, layers, enable_nested_tensor=False)
    return update_of(model, torch.randn(16, length, width))


class Residual(nn.Module):  # type: ignore[misc]
    def __init__(self, before: int, width: int) -> None:
        super().__init__()
        stride = width // before
        first, second = nn.Conv2d(before, width, 3, stride, 1), nn.Conv2d(width, width, 3, 1, 1)
        self.main = nn.Sequential(first, nn.BatchNorm2d(width), nn.ReLU(), second, nn.BatchNorm2d(width))
        self.shortcut = nn.Identity() if stride == 1 else nn.Conv2d(before, width, 1, stride)

    def forward(self, values: Any) -> Any:
        return (self.main(values) + self.shortcut(values)).relu()


def resnet() -> Update:
    """ResNet-18 on small images, so the host's launches set the pace."""
    widths = [4, 4, 8] if IS_TINY else [64, 64, 64, 128, 128, 256, 256, 512, 512]
    stem = nn.Conv2d(3, widths[0], 7, 2, 3), nn.BatchNorm2d(widths[0]), nn.ReLU(), nn.MaxPool2d(3, 2, 1)
    head = nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(widths[-1], 10)
    model = nn.Sequential(*stem, *itertools.starmap(Residual, itertools.pairwise(widths)), *head)
    return update_of(model, torch.randn(2 if IS_TINY else 256, 3, 32, 32))


def graph() -> Update:
    """A small step that is replayed with one launch, so nearly all of the host's time is the logger's."""
    model = nn.Sequential(nn.Linear(256, 1024), nn.GELU(), nn.Linear(1024, 10))
    update, captured = update_of(model, torch.randn(256, 256), is_captured=True), torch.cuda.CUDAGraph()
    torch.cuda.synchronize()
    with torch.cuda.stream(torch.cuda.Stream()):
        for _ in range(3):
            update()
    with torch.cuda.graph(captured):
        values = update()

    def replay() -> Values:
        captured.replay()
        return values

    return replay


def main() -> None:
    is_cuda = DEVICE.type == "cuda"
    if is_cuda and not torch.cuda.is_available():
        sys.exit("PyTorch finds no GPU, so nothing was measured.")
    # The simulator has no cuDNN.
    torch.backends.cudnn.enabled = not IS_TINY
    log, steps, times = open_logger(), itertools.count(), {}
    for build, count in [(transformer, 10), (resnet, 100), *([(graph, 1000)] if is_cuda else [])]:
        update, count, blocks = build(), 3 if IS_TINY else count, []
        for _ in range(BLOCKS):
            begun = time.perf_counter()
            for _ in range(count):
                log(update(), step=next(steps))
            torch.get_device_module(DEVICE).synchronize()
            blocks.append(1000 * (time.perf_counter() - begun) / count)
        times[build.__name__] = statistics.median(blocks[1:])
    name = torch.cuda.get_device_name() if is_cuda else "CPU"
    result = {"ms": times, "steps": next(steps), "machine": f"{name}, PyTorch {torch.__version__}"}
    Path("result.json").write_text(json.dumps(result))


main()
