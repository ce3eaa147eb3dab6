"""Trains a small byte-level language model with DDP and gradient accumulation:

    RANKZERO_KEY=lm rankzero run --resume allow -- torchrun --nproc-per-node 2 train.py --steps 50

Run it again with more steps to resume from its checkpoint. The text is the source of `argparse`.
"""

import argparse
import contextlib
import os
import pathlib
import random

import rankzero
import torch
import torch.distributed as dist
from torch.nn.functional import cross_entropy
from torch.nn.utils.rnn import pad_sequence

PADDING = 256
LINES = [line for line in pathlib.Path(argparse.__file__).read_bytes().splitlines() if len(line) > 1]


def micro_batches(step: int, rank: int, count: int) -> list[torch.Tensor]:
    """Lines differ in length, so each micro-batch has another number of tokens."""
    chooser = random.Random(f"{step} {rank}")
    batches = [[torch.tensor(list(line)) for line in chooser.sample(LINES, 8)] for _ in range(count)]
    return [pad_sequence(lines, batch_first=True, padding_value=PADDING) for lines in batches]


def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--steps", type=int, default=50)
    parser.add_argument("--accumulate", type=int, default=4, help="micro-batches per step")
    parser.add_argument("--save-every", type=int, default=20, help="steps between checkpoints")
    args = parser.parse_args()

    dist.init_process_group("gloo")
    run = rankzero.init(project="language-model", config={"accumulate": args.accumulate, "lr": 0.01})
    run.define("tokens", rate=True)
    run.define("loss", merge="mean", step_metric="tokens/total")

    torch.manual_seed(0)
    layers = torch.nn.Sequential(torch.nn.Embedding(PADDING + 1, 32), torch.nn.Linear(32, PADDING))
    model = torch.nn.parallel.DistributedDataParallel(layers)
    optimizer = torch.optim.AdamW(model.parameters(), lr=run.config["lr"])

    path, start = pathlib.Path(f"checkpoint-{os.environ['RANKZERO_KEY']}.pt"), 0
    if path.exists():
        checkpoint = torch.load(path)
        model.load_state_dict(checkpoint["model"])
        optimizer.load_state_dict(checkpoint["optimizer"])
        run.load_state_dict(checkpoint["run"])
        start = checkpoint["step"] + 1

    for step in range(start, args.steps):
        batches = micro_batches(step, run.rank, args.accumulate)
        counts = [int((batch[:, 1:] != PADDING).sum()) for batch in batches]
        # The gradient needs the step's tokens on all ranks. Logging needs no all-reduce.
        all_tokens = torch.tensor(sum(counts))
        dist.all_reduce(all_tokens)
        optimizer.zero_grad()
        for batch, tokens in zip(batches, counts, strict=True):
            with contextlib.nullcontext() if batch is batches[-1] else model.no_sync():
                logits = model(batch[:, :-1])
                loss = cross_entropy(logits.flatten(0, 1), batch[:, 1:].flatten(), ignore_index=PADDING)
                (loss * tokens * run.world_size / all_tokens).backward()
            run.log({"loss": loss, "tokens": tokens}, step=step, weight=tokens)
        optimizer.step()

        if run.rank == 0 and (step + 1) % args.save_every == 0:
            states = {
                "model": model.state_dict(),
                "optimizer": optimizer.state_dict(),
                "run": run.state_dict(),
            }
            torch.save({**states, "step": step}, path.with_suffix(".tmp"))
            path.with_suffix(".tmp").replace(path)

    dist.destroy_process_group()


if __name__ == "__main__":
    main()
