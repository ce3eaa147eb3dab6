"""Limits and timeouts of the drop-ins."""

ARTIFACT_IMPLICIT_WAIT_S = 600
"""A drop-in waits this long for a version that a call needs: enough to hash hundreds of gigabytes."""
ARTIFACT_UNSEEN_WAIT_S = 30
"""A node that sees no status.json for this long does not share the run directory, and stops waiting."""
WANDB_SUMMARY_BATCH_VALUES = 2048
"""Values of `wandb.log()` that are aggregated at once: about 100 kB, and a pause of well under 1 ms."""
