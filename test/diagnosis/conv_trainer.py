"""A convolutional network whose script averages one flat gradient itself. It never imports rankzero.

Usage: torchrun conv_trainer.py FAULT RANK. The fault begins on that rank at step 40. Training continues until
step 300, or for a straggler until the file `stop` exists.
"""

import sys
import threading
import time
from pathlib import Path

import torch
import torch.distributed as dist
from torch import Tensor, nn
from torch.utils.data import DataLoader, Dataset, DistributedSampler

FAULT, BAD_RANK = sys.argv[1], int(sys.argv[2])
BAD_STEP, STEPS, STEPS_MAX, BATCH, CLASSES = 40, 300, 5000, 4, 5
DEVICE_S, SLOW_IMAGE_S, CHECKPOINT_S, CHECKPOINT_EVERY = 0.04, 0.15, 2, 100


class Images(Dataset):
    """Read in loader workers, where the straggler and the NaN originate."""

    def __init__(self, rank: int, world: int) -> None:
        self.rank, self.per_step = rank, world * BATCH

    def __len__(self) -> int:
        return STEPS_MAX * self.per_step

    def __getitem__(self, index: int) -> tuple[Tensor, int]:
        image = torch.randn(3, 8, 8, generator=torch.Generator().manual_seed(index))
        if self.rank == BAD_RANK and index // self.per_step >= BAD_STEP:
            if FAULT == "straggler":
                time.sleep(SLOW_IMAGE_S)
            if FAULT == "nan":
                image[0, 0, 0] = float("inf")
        return image, index % CLASSES


def augment(images: Tensor, is_faulty: bool) -> Tensor:
    if is_faulty and FAULT == "hang":
        threading.Event().wait()
    return images.view(BATCH, 3, 9, 9) if is_faulty and FAULT == "crash" else images.flip(3)


def average_gradients(model: nn.Module) -> None:
    gradients = [each.grad for each in model.parameters()]
    flat = torch.cat([each.flatten() for each in gradients]) / dist.get_world_size()
    dist.all_reduce(flat)
    for each, part in zip(gradients, flat.split([each.numel() for each in gradients])):
        each.copy_(part.view_as(each))


def train(rank: int, world: int) -> None:
    torch.manual_seed(0)
    features = nn.Conv2d(3, 8, 3), nn.BatchNorm2d(8), nn.ReLU(), nn.Conv2d(8, 8, 3), nn.Flatten()
    model = nn.Sequential(*features, nn.Dropout(0.1), nn.Linear(128, CLASSES))
    torch.manual_seed(rank)
    optimizer = torch.optim.RMSprop(model.parameters(), lr=0.001)
    data = Images(rank, world)
    loader = DataLoader(data, BATCH, sampler=DistributedSampler(data, shuffle=False), num_workers=2)
    for step, (images, labels) in enumerate(loader):
        images = augment(images, rank == BAD_RANK and step == BAD_STEP)
        nn.functional.cross_entropy(model(images), labels).backward()
        time.sleep(DEVICE_S)
        average_gradients(model)
        optimizer.step()
        optimizer.zero_grad()
        # A slow loader would catch up during a checkpoint, and its slowdown would begin anew.
        if FAULT != "straggler" and rank == 0 and step % CHECKPOINT_EVERY == CHECKPOINT_EVERY - 1:
            torch.save(model.state_dict(), "model.pt")
            time.sleep(CHECKPOINT_S)
        is_done = torch.tensor(Path("stop").exists() if FAULT == "straggler" else step == STEPS)
        dist.broadcast(is_done, 0)
        if is_done:
            break


if __name__ == "__main__":
    dist.init_process_group("gloo")
    train(dist.get_rank(), dist.get_world_size())
    dist.destroy_process_group()
