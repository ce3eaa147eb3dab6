/** Limits of the straggler detectors. A sample covers one step, or several if steps take less than 10 ms. */

/** Samples kept per process: 12 KiB, and enough to see where a slowdown began when it is first noticed. */
export const SAMPLES_KEPT = 256
/** The newest samples, which tell whether a rank is slow now. */
export const RECENT_SAMPLES = 16
/** The samples in which repeated pauses are looked for, so at least one in 32 steps. */
export const PAUSE_SAMPLES = 128
/** Steps below this are ignored: they allocate memory, fill caches and tune kernels. */
export const WARM_UP_STEPS = 3
/** A rank is compared step by step with this many typical ranks of its stage. */
export const PEERS_MAX = 7
/** Ranks per stage that are examined in one check, slowest first: all GPUs of two nodes. */
export const SUSPECTS_MAX = 16
/** Slow samples needed for any finding. */
export const SLOW_SAMPLES_MIN = 12
/** The part of the samples that must be slow. Noise makes a rank the slower one in about half of them. */
export const SLOW_SHARE_MIN = 0.8
/** Pauses needed before they count as repeated. */
export const PAUSES_MIN = 5
/** Excess per step (ms) below which a rank is never slow: the scheduler's wake-up latency. */
export const EXCESS_MS_MIN = 3
/** The excess must also be this part of the whole step, or removing it would gain too little. */
export const STEP_SHARE_MIN = 0.1
/** Compute time per step (ms) that rank 0 may spend on top, for progress bars and logging. */
export const RANK_ZERO_ALLOWANCE_MS = 20
/** A phase is named if it accounts for this part of the excess. */
export const PHASE_SHARE_MIN = 0.6
/** The smaller the ratio of own times, the longer (ms of training) it must last. */
export const TIERS = [
  { ratio: 2, forMs: 8000 },
  { ratio: 1.5, forMs: 20_000 },
  { ratio: 1.15, forMs: 60_000 },
] as const
/** If waiting for a CPU explains this part of the excess, the machine is overloaded … */
export const STARVED_SHARE = 0.8
/** … and a fair scheduler alone can make one rank twice as slow as another, so more is required. */
export const STARVED_TIER = { ratio: 3, forMs: 15_000 } as const
/** A rank that has ended cannot be watched for longer. It needs this ratio, and this loss (ms) in total. */
export const ENDED_TIER = { ratio: 3, lostMs: 500 } as const
/** A finding is resolved after this much training (ms) at normal speed. */
export const RECOVERED_AFTER_MS = 15_000
/** Weight of the newest check in the moving average of the run-queue delay. */
export const DELAY_SMOOTHING = 0.25
/** An SM clock below this part of the peers' is mentioned. Healthy GPUs differ by a few percent. */
export const CLOCK_SHARE_MAX = 0.9
/** The figures in a message are renewed when the cost has changed by this factor. */
export const RESTATE_FACTOR = 1.5

/** By log times, a rank is slow if its steps take this many times as long as those of the others … */
export const LOGGED_RATIO = TIERS[1].ratio
/** … and it is this far behind (ms): twice the time that records may be on their way. */
export const BEHIND_MS = 500
/** Log times include waiting and noise, so they need this ratio for a finding at once … */
export const LOGGED_RATIO_MIN = 2.5
/** … or a smaller one that lasts this long (ms). */
export const LOGGED_FOR_MS = 60_000
