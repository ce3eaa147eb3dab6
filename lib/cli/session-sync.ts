/** `session.sync()`: delivers what the runs of an ended session have left pending. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { awaitedRun, type AwaitedRun, type Conduct } from '../launch/launcher-api/core-result.ts'
import type { SuperviseOptions } from '../launch/options.ts'
import { readStatus } from '../ledger/run-directory.ts'
import type { Delivered } from './sync/deliver.ts'

/** What a session keeps of its job after `end()`. */
export interface EndedJob {
  id: string
  /** Parent of the run directories. */
  dir: string
  conduct: Conduct
  runs: readonly AwaitedRun[]
}

export function syncJob(job: EndedJob, { cli, env, role }: SuperviseOptions): EndedJob {
  const pending = job.runs.filter(({ run }) => run.pending.length > 0)
  if (pending.length === 0) return job
  const ids = pending.flatMap(({ run }) => run.id ?? [])
  // Only `--all` finds the data of a run that has no ID yet.
  const args = ['sync', '--json', `--dir=${job.dir}`, ...(ids.length < pending.length ? ['--all'] : ids)]
  const [program = '', ...first] = cli
  const { stdout } = spawnSync(program, [...first, ...args], {
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
    maxBuffer: Infinity,
  })
  const synced = stdout.split('\n').flatMap((line) => (line ? [JSON.parse(line) as Delivered] : []))
  const runs = job.runs.map((one) => {
    const { meeting } = one
    const id = one.run.id ?? synced.find((each) => each.meeting === meeting)?.run ?? null
    return id === null || !pending.includes(one)
      ? one
      : awaitedRun({ meeting, id }, readStatus(join(job.dir, id)), role)
  })
  return { ...job, runs }
}
