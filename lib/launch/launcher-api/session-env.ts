/** The environment of one worker of a session. lib/python/rankzero/launch.py has the same. */
import { RankzeroError } from '../../base/errors.ts'
import type { WorkerOptions } from './session-types.ts'

/** @param first The environment of rank 0. */
export function rankEnv(first: NodeJS.ProcessEnv, rank: number, options: WorkerOptions): NodeJS.ProcessEnv {
  const { localRank = rank % Number(first['LOCAL_WORLD_SIZE']), rendezvous } = options
  const env = { ...first }
  for (const [scope, value] of [
    ['', rank],
    ['LOCAL_', localRank],
  ] as const) {
    const size = Number(env[`${scope}WORLD_SIZE`])
    if (!Number.isInteger(value) || value < 0 || value >= size) {
      throw new RankzeroError(
        'USAGE',
        `${scope}RANK cannot be ${value}`,
        `pass a number from 0 to ${size - 1}`,
      )
    }
    env[`${scope}RANK`] = env[`RANKZERO_${scope}RANK`] = String(value)
  }
  if (rendezvous === undefined) return env
  const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(rendezvous) ?? []
  if (host === undefined) throw new RankzeroError('USAGE', `rendezvous is '${rendezvous}'`, 'pass host:port')
  return { ...env, MASTER_ADDR: host, MASTER_PORT: port }
}
