/** Counts a keyed job's operations on a shared disk. A preloaded library makes a local one look like NFS. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { RANKZERO, readStatus, remove } from './kit.js'
import { straceOnNetworkDisk } from './network-disk.js'

/** Per hour. */
export const BUDGETS = { creations: 5500, lookups: 35_000 }

/** With a project in `init()`, the job holds its key in two projects. */
const TRAINER = `
import sys, time, rankzero
rate, seconds = map(float, sys.argv[1:])
run = rankzero.init(project="bench")
begun = time.time()
print("begun", begun, flush=True)
for step in range(round(rate * seconds)):
    run.log({"metric_%d" % i: step / (i + 1) for i in range(10)}, step=step)
    time.sleep(max(0, begun + (step + 1) / rate - time.time()))
run.end()`

/** Every call that takes a path is a lookup, unless it creates a file. Each creation has its rename. */
function kindOf(call) {
  if (call.startsWith('rename')) return 'renames'
  return /^(mkdir|link|symlink)|O_CREAT/.test(call) ? 'creations' : 'lookups'
}

/**
 * The calls per hour that name a path in the runs directory or the home directory, where the locks are.
 * @param {{ ranks: number, rate: number, warmUpS: number, windowS: number }} plan
 * @returns {Promise<{ creations: number, renames: number, lookups: number }>}
 */
export async function countFileOperations({ ranks, rate, warmUpS, windowS }) {
  const [root, shm] = [tmpdir(), '/dev/shm'].map((parent) => mkdtempSync(join(parent, 'rankzero-bench-')))
  const disk = join(root, 'disk')
  try {
    mkdirSync(disk)
    const { args: strace, trace } = straceOnNetworkDisk(root, '%file')
    const job = [...RANKZERO, 'run', '--nproc', ranks, '--key', 'k', '--', 'python3', '-c', TRAINER]
    const runs = join(disk, 'runs')
    const env = {
      PATH: process.env.PATH,
      HOME: disk,
      RZ_NETWORK: disk,
      RANKZERO_DIR: runs,
      RANKZERO_SHM_DIR: shm,
    }
    // The tail keeps the exit of the first rank out of the window.
    const args = [...strace, ...job, rate, warmUpS + windowS + 10].map(String)
    const { stdout } = await promisify(execFile)('strace', args, { cwd: root, env })
    const statuses = readdirSync(runs).flatMap((name) => readStatus(join(runs, name))?.status ?? [])
    assert.deepEqual(statuses, ['finished'])
    const from = Math.max(...[...stdout.matchAll(/begun ([\d.]+)/g)].map(([, at]) => Number(at))) + warmUpS
    const counts = { creations: 0, renames: 0, lookups: 0 }
    for (const [, at, call] of readFileSync(trace, 'utf8').matchAll(/^\d+ +([\d.]+) (.*)$/gm)) {
      const isInWindow = Number(at) >= from && Number(at) < from + windowS
      if (isInWindow && call.includes(`"${disk}`)) counts[kindOf(call)] += 3600 / windowS
    }
    return counts
  } finally {
    remove(root, shm)
  }
}
