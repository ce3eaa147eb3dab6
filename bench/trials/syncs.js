// fsync calls per second of 4 ranks × 100 metrics on a network file system, at 5 steps/s and then idle.
// A preloaded library makes the local disk look like NFS, and strace counts the calls of all processes.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { CLI, objectsIn, report, workerPath } from '../kit.js'
import { straceOnNetworkDisk } from '../network-disk.js'

const [PHASE_S, MARGIN_S, RATE] = [15, 3, 5]
const { args: strace, trace } = straceOnNetworkDisk(tmpdir(), 'fsync,fdatasync')
const run = [process.execPath, CLI, 'run', '--nproc', '4', '--']
const flags = { metrics: 100, steps: RATE * PHASE_S, pause: 1000 / RATE, tail: 1000 * PHASE_S }
const worker = [
  process.execPath,
  workerPath,
  ...Object.entries(flags).map(([name, value]) => `--${name}=${value}`),
]
const output = execFileSync('strace', [...strace, ...run, ...worker], {
  encoding: 'utf8',
  env: { ...process.env, RZ_NETWORK: process.env.RANKZERO_DIR },
})

const begunS = objectsIn(output)[0].from / 1000
const times = [...readFileSync(trace, 'utf8').matchAll(/ ([\d.]+) f(?:data)?sync\(/g)].map(
  ([, at]) => at - begunS,
)
const perSecond = (from, to) => times.filter((at) => from <= at && at < to).length / (to - from)

report({ logging: perSecond(MARGIN_S, PHASE_S), idle: perSecond(PHASE_S + MARGIN_S, 2 * PHASE_S - 1) })
