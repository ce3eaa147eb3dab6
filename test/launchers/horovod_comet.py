"""A Horovod training that logs to Comet on every rank."""

import os
import sys

import comet_ml
import horovod.torch as hvd
import torch

experiment = comet_ml.Experiment(api_key=os.environ["COMET_API_KEY"], project_name="p")
hvd.init()
model = torch.nn.Linear(1, 1, bias=False)
torch.nn.init.zeros_(model.weight)
optimizer = hvd.DistributedOptimizer(torch.optim.SGD(model.parameters(), lr=0.25), model.named_parameters())
for step in range(4):
    loss = (model(torch.ones(1)) - hvd.rank()).square().sum()
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    experiment.log_metric("loss", loss.item(), step=step)
sys.stdout.write(f"weight {model.weight.item()}, probe {'RANKZERO_PROBE' in os.environ}\n")
experiment.end()
hvd.shutdown()
