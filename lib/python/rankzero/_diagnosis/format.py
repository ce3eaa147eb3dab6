"""The files of a probe, which the node's agent reads.

Each rank process has a directory `<instance>.probe` in shared memory:

- `identity.json` describes the process and lists the counter names. It is replaced atomically.
- `counters` holds little-endian float64 values in that order. NaN means unknown. It stays readable while the
  process is stopped or holds the GIL.
- `lock` has a POSIX lock while the process lives, which also works across PID namespaces.
- `records-<n>.jsonl` holds one JSON object per line, with `type`, `at` and `step`. The last two are kept.

The agent removes the directory after the process has ended. A directory that disappears earlier belonged to a
launcher or a wrapper script, not to a rank.
"""

VERSION = 2
SUFFIX = ".probe"
IDENTITY_FILE = "identity.json"
COUNTERS_FILE = "counters"
LOCK_FILE = "lock"
RECORDS_FILE = "records-%d.jsonl"

COUNTERS = (
    "steps",
    "stepOffset",
    "stepAt",
    "firstStepAt",
    "batches",
    "forwards",
    "backwards",
    "collectives",
    "waiting",
    "loading",
    "compiling",
    "group",
    "logging",
    "exited",
    "wallMs",
    "dataMs",
    "gcMs",
    "computeMs",
    "waitMs",
    "compileMs",
    "finiteStep",
    "watched",
    "cuda",
    "timeoutMs",
    "left",
    "resumed",
    "chartOffset",
    "chartStride",
    "chartFrom",
    "chartApart",
    "loggedStep",
    "counted",
)
UNKNOWN_AT_START = (
    "finiteStep",
    "stepOffset",
    "stepAt",
    "firstStepAt",
    "timeoutMs",
    "chartOffset",
    "chartStride",
    "loggedStep",
)

STEPS = COUNTERS.index("steps")
"""Optimizer steps that this process has completed, which is also the index of the step in progress."""
STEP_OFFSET = COUNTERS.index("stepOffset")
"""The script's step number minus `steps`. Known only on ranks that log or have a trainer."""
STEP_AT = COUNTERS.index("stepAt")
FIRST_STEP_AT = COUNTERS.index("firstStepAt")
"""When the last and the first step ended, in milliseconds since the epoch."""
BATCHES = COUNTERS.index("batches")
FORWARDS = COUNTERS.index("forwards")
"""Forward passes through DDP or FSDP2. Bare modules are not counted: a global hook would affect Dynamo."""
BACKWARDS = COUNTERS.index("backwards")
COLLECTIVES = COUNTERS.index("collectives")
"""Completed calls that may wait for other ranks."""
WAITING = COUNTERS.index("waiting")
LOADING = COUNTERS.index("loading")
COMPILING = COUNTERS.index("compiling")
"""1 while the process is in a collective, a DataLoader or `torch.compile`, respectively."""
GROUP = COUNTERS.index("group")
"""The state of the default process group: 0, or one of the following."""
GROUP_JOINING, GROUP_READY, GROUP_DESTROYED = 1, 2, 3
LOGGING = COUNTERS.index("logging")
"""1 once the process has called `init()`."""
EXITED = COUNTERS.index("exited")
FINITE_STEP = COUNTERS.index("finiteStep")
"""The last step whose local gradient was finite. It stops once the parameters are not."""
WATCHED = COUNTERS.index("watched")
"""1 once a parameter is checked for NaNs."""
CUDA = COUNTERS.index("cuda")
"""1 once the process has initialized CUDA, or trains on another device that runs asynchronously."""
TIMEOUT_MS = COUNTERS.index("timeoutMs")
"""The shortest timeout of its process groups."""
LEFT = COUNTERS.index("left")
"""1 once the process has left this probe's run, and goes on. The probe then counts as ended."""
RESUMED = COUNTERS.index("resumed")
"""1 if training continues from a checkpoint, so that `steps` alone is not the script's step."""
CHART_OFFSET = COUNTERS.index("chartOffset")
CHART_STRIDE = COUNTERS.index("chartStride")
CHART_FROM = COUNTERS.index("chartFrom")
"""From update `chartFrom` on, the charts have update n at step `chartOffset + chartStride * n`."""
CHART_APART = COUNTERS.index("chartApart")
"""1 if that is a trainer's step, and the script's metrics are stored by another counter."""
LOGGED_STEP = COUNTERS.index("loggedStep")
"""The step of the script's last call, as of the last update, batch or record."""
COUNTED = COUNTERS.index("counted")
"""1 if the process has counted that step itself, in a job with several ranks."""
TOTALS = COUNTERS.index("wallMs")
"""The first of six totals over all timing samples, in the order of a sample's columns."""
