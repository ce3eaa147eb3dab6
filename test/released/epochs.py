"""A Comet script of the fixtures, whose steps restart in each epoch."""

import comet_ml

experiment = comet_ml.Experiment(project_name="released")
for epoch in range(2):
    for step in range(2):
        experiment.log_metric("loss", 10 * epoch + step, step=step, epoch=epoch)
experiment.end()
