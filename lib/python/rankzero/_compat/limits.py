"""Limits and timeouts of the drop-ins."""

ARTIFACT_IMPLICIT_WAIT_S = 600
"""A drop-in waits this long for a version that a call needs: enough to hash hundreds of gigabytes."""
WANDB_SUMMARY_BATCH_VALUES = 2048
"""Values of `wandb.log()` that are aggregated at once: about 100 kB, and a pause of well under 1 ms."""
LIVE_POLL_S = 10
"""The patterns of `wandb.save()` are checked this often."""
LIVE_RECHECK_S = 1
"""A changed file is checked again after this time, to see whether a writer is still adding to it."""
LIVE_SAMPLE_BYTES = 64 * 1024
"""A file has grown by appending if this much of each end of its stored version is unchanged."""
LIVE_BYTES_PER_INTERVAL_S = 128 * 1024
"""A live file's interval grows by 1 s for this many copied bytes, so storage grows with the root of time."""
TENSORBOARD_RESTART_TAGS = 8
"""The tags of a log directory that are compared with an earlier run. Each costs one small write."""
LIGHTNING_POLL_S = 0.1
"""How often a rank of a Lightning job looks for messages from rank 0."""
LIGHTNING_POLLS_PER_S = 2000
"""Large jobs look less often, so that their store answers no more than this."""
LIGHTNING_MESSAGES_KEPT = 16_384
"""Calls by which a rank can be ahead of rank 0, or behind it, without losing a value."""
LIGHTNING_END_WAIT_S = 60
"""How long a rank waits at the end of a fit or test for rank 0 to log its last values."""
