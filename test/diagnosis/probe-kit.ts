/** Runs Python as `rankzero run` does but without an agent, so that the files of its probes remain. */
import { spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { scratch } from '../journal/helpers.ts'
import { CLIENT, PYTHON } from '../python/kit.ts'

export interface LeftProbe {
  identity: Record<string, unknown> & { rank: number; worldSize: number; pid: number }
  counters: Record<string, number>
  records: ({ type: string } & Record<string, unknown>)[]
}

export interface Probed {
  stdout: string
  stderr: string
  /** Sorted by rank. */
  probes: LeftProbe[]
}

export const SUPERVISED_PATH = [join(CLIENT, 'take'), CLIENT].join(delimiter)

function readProbe(directory: string): LeftProbe {
  const identity = JSON.parse(readFileSync(join(directory, 'identity.json'), 'utf8')) as LeftProbe['identity']
  const values = readFileSync(join(directory, 'counters'))
  const counters = (identity['counters'] as string[]).map((name, at) => [name, values.readDoubleLE(8 * at)])
  const records = readdirSync(directory)
    .filter((name) => name.startsWith('records-'))
    .toSorted()
    .flatMap((name) => readFileSync(join(directory, name), 'utf8').trim().split('\n'))
    .map((line) => JSON.parse(line) as LeftProbe['records'][number])
  return { identity, counters: Object.fromEntries(counters) as LeftProbe['counters'], records }
}

/** Throws unless Python exits with status 0. */
export function probed(args: string[], env: NodeJS.ProcessEnv = {}, program = PYTHON): Probed {
  const dir = scratch()
  const shm = join(dir, 'shm')
  const { status, stdout, stderr } = spawnSync(program, args, {
    cwd: dir,
    encoding: 'utf8',
    timeout: 600_000,
    env: {
      PATH: '/usr/bin:/bin',
      HOME: dir,
      PYTHONPATH: SUPERVISED_PATH,
      RANKZERO_MEETING: 'a'.repeat(32),
      RANKZERO_SUPERVISOR: '1:1:boot',
      RANKZERO_DIR: join(dir, 'runs'),
      RANKZERO_SHM_DIR: shm,
      ...env,
    },
  })
  if (status !== 0) throw new Error(`Python exited with status ${status}:\n${stdout}\n${stderr}`)
  const probes = (existsSync(shm) ? readdirSync(shm) : [])
    .filter((name) => name.endsWith('.probe'))
    .map((name) => readProbe(join(shm, name)))
    .toSorted((a, b) => a.identity.rank - b.identity.rank)
  return { stdout, stderr, probes }
}
