"""Limits of the probe."""

RECORD_BYTES_MAX = 64 * 1024
"""Bytes in one record: enough for a long traceback, and small enough for a heartbeat."""
RECORDS_FILE_BYTES = 256 * 1024
"""Bytes after which the next records file begins. It holds about a minute of timing at the highest rate."""
REASON_CHARS_MAX = 300
"""Characters of the error that disabled a check."""
SAMPLE_S_MIN = 0.01
"""Seconds that a timing sample covers at least. Faster steps share a sample, which bounds the data rate."""
TIMING_EVERY_S = 0.5
"""Seconds between timing records, a little less than the agent's heartbeat interval."""
OPTIMIZER_SWITCH_STEPS = 16
"""Steps of another optimizer after which an idle main optimizer is replaced. GANs use ratios up to 5:1."""
CUDA_MARK_S = 8e-6
"""Seconds that it is assumed to take to record and read one CUDA event."""
CUDA_MARKS_SHARE = 0.002
"""The part of the step time that events may take. Beyond it, only one in n steps is measured."""
CUDA_FULL_STEPS = 32
"""Steps at the start that are all measured, so that a rank that is slow from the start is found early."""
CUDA_STRIDE_MAX = 256
"""The largest n."""
CUDA_MARKS_MAX = 4096
"""Events that may be outstanding. The launch queue keeps the host closer than this."""
GC_S_MIN = 0.001
"""Seconds of garbage collection between two events below which it counts as the surrounding phase."""
TRACEBACK_BYTES_MAX = 32 * 1024
"""Bytes of a traceback as JSON, about 150 frames. With the messages, it fits into one record."""
CHAIN_LENGTH_MAX = 8
"""Chained exceptions whose type and message are recorded, to recognize errors that another rank caused."""
ERROR_MESSAGE_BYTES_MAX = 2000
"""Bytes of the message of each, as JSON."""
WATCHED_VALUES_MAX = 32 * 1024
"""Values in the parameter that is checked for NaNs in every step. Summing them takes a few microseconds."""
WATCHED_OPTIMIZERS_MAX = 4
"""Optimizers that get such a parameter. An optimizer in the backward pass has one instance per parameter."""
DIVERGED_STEPS = 100
"""Steps in a row that begin and end with a NaN in that parameter, after which no restore is expected."""
CHECKSUM_VALUES = 128
"""Values of a tensor that a checksum covers at least. One with fewer than twice as many is read whole."""
READINGS_PENDING_MAX = 64
"""Readings of one check that may be on their way from a device. Further ones are skipped."""
REPLICA_EVERY_STEPS = 25
"""Steps between checksums of the parameters."""
REPLICA_EVERY_S_MIN = 2.0
"""Seconds between them on a fast job. One takes almost 1 ms with cold caches."""
REPLICA_TENSORS = 16
"""Tensors in one checksum. Each costs a few operator calls."""
BATCH_STEPS = 16
"""Steps at the start of a process whose batches get a checksum."""
BATCHES_PER_STEP_MAX = 128
"""Batches in one of those steps. A step with more is not compared."""
BATCH_PARTS_MAX = 32
"""Tensors, containers and other values of one batch that are read."""
BATCH_TEXT_CHARS = 256
"""Characters of a string in a batch that are read."""
STEP_HISTORY = 256
"""Updates whose chart steps are kept. It must reach back to the onset of a NaN, so beyond DIVERGED_STEPS."""
