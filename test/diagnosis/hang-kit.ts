/** Starts hang_trainer.py under `rankzero run`. */
import { join, resolve } from 'node:path'
import type { Finding } from '../../lib/record/diagnosis.ts'
import { until, type Place, type Started } from '../scenario/harness.ts'

export const VENV = resolve(import.meta.dirname, '../../.cache/venv/bin')
export const HANG_TRAINER = join(import.meta.dirname, 'hang_trainer.py')

/** Three ranks, of which rank 1 runs the function `fault`. */
export function startJob(place: Place, fault: string, ...flags: string[]): Started {
  const env = { FORK: '3', GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1' }
  return place.start(['run', ...flags, '--', join(VENV, 'python'), HANG_TRAINER, fault], env)
}

export const firstFinding = (place: Place): Promise<Finding> =>
  until('a finding', 200_000, () => place.runs().length > 0 && place.picture()?.findings?.[0])
