"""Limits and timeouts of the drop-ins."""

ARTIFACT_IMPLICIT_WAIT_S = 600
"""A drop-in waits this long for a version that a call needs: enough to hash hundreds of gigabytes."""
WANDB_SUMMARY_BATCH_VALUES = 2048
"""Values of `wandb.log()` that are aggregated at once: about 100 kB, and a pause of well under 1 ms."""
