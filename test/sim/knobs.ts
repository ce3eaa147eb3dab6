/** What a simulation may be troubled with. Everything is off in calm; a scenario turns some of it on. */

/** Chances per frame, until the faults cease. */
export interface NetKnobs {
  loss: number
  duplicate: number
  reorder: number
  delay: number
  delayMs: number
}

export const forgetful = (): NetKnobs => ({ loss: 0, duplicate: 0, reorder: 0, delay: 0, delayMs: 0 })

/** Names for `--knobs`; a scenario draws its faults from those that it was given. */
export const KNOBS = [
  'loss', 'duplicate', 'reorder', 'delay', 'cut', 'oneway', 'reset', 'ghost',
  'kill-trainer', 'kill-agent', 'kill-aggregator', 'kill-supervisor', 'term', 'stop', 'power',
  'lost-node', 'lease',
  'disk-full', 'disk-slow', 'disk-fails', 'clock-jump', 'clock-rate',
  'elastic', 'replay', 'rival', 'second-run', 'small-journal', 'small-spool', 'short-reads', 'damage',
  'backend', 'backend-busy', 'backend-fails', 'backend-hangs', 'backend-stores',
] as const
/** These shape the job (workload.ts). They do not change which faults a seed has. */
export const WORKLOAD_KNOBS = ['roles', 'pool', 'resize', 'rewind', 'fork'] as const
/** It replaces what the trainers log (stepless.ts), so it is on only where it is named, and then always. */
export const NO_STEPS = 'no-steps'
export type Knob = (typeof KNOBS)[number] | (typeof WORKLOAD_KNOBS)[number] | typeof NO_STEPS
export const ALL_KNOBS: readonly Knob[] = [...KNOBS, ...WORKLOAD_KNOBS]

/** One event of trouble, at a true time. */
export interface Fault {
  at: number
  knob: Knob
  /** Place in the list of those it may concern: nodes, ranks. */
  node: number
  other: number
  ms: number
  /** Steps that the victim makes before it dies. */
  steps: number
  amount: number
}
