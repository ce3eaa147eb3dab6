/** The shape of a job, for job.py. */
import { createHash } from 'node:crypto'

/** Each call has `loss` and `width` other names, or a share of them if a step has several `calls`. */
export const PLAIN = {
  width: 6,
  variety: 'fixed',
  calls: 1,
  /** Between the steps that it passes; 0 passes none. */
  stride: 1,
  ranks: 1,
  /** Whether all ranks log the same names in a step. */
  ranksAgree: false,
  isNested: false,
  type: 'float',
  /** The arguments of `define('loss')`. */
  define: null,
  restarts: 0,
  backend: 'local',
}

const CHOICES = {
  width: [1, 3, 6, 6, 20, 60, 200],
  variety: ['fixed', 'classes', 'classes', 'shuffled', 'one missing', 'tasks', 'new name'],
  calls: [1, 1, 1, 2, 5, 201],
  stride: [0, 0, 1, 1, 10],
  ranks: [1, 2, 2, 4],
  ranksAgree: [false, true],
  isNested: [false, false, true],
  type: ['float', 'float', 'int', 'bool', 'object'],
  define: [null, null, null, { rate: true }, { merge: 'sum' }, { best: 'min' }],
  restarts: [0, 0, 1, 2],
  backend: ['local', 'local', 'jsonl', 'tensorboard'],
}

export function drawJob(seed) {
  const bytes = createHash('sha256').update(String(seed)).digest()
  const drawn = Object.entries(CHOICES).map(([key, choices], at) => [
    key,
    choices[bytes[at] % choices.length],
  ])
  const job = Object.fromEntries(drawn)
  return { ...job, calls: Math.min(job.calls, job.width + 1) }
}

/** What differs from the plain job. */
export const describeJob = (job) =>
  Object.entries(job)
    .filter(([key, value]) => value !== PLAIN[key])
    .map(([key, value]) => `${key}=${JSON.stringify(value)}`)
    .join(' ')
