/** `doctor --gpu`: runs the jobs of lib/python/bridges/doctor_gpu.py together, in a temporary directory. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { sleep } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { ownFile, VERSION } from '../../base/package.ts'
import { ownCli } from '../../daemon/spawn.ts'
import { RunReader, type Finding } from '../../read.ts'
import { listRuns } from '../../reader/find-run.ts'
import { style, table } from '../io/output.ts'
import { GPU_TEST_LOOK_MS, GPU_TEST_MS } from '../limits.ts'
import { judge, type GpuCheck, type Seen } from './core-gpu.ts'
import { pythonOnPath } from './programs.ts'

/** `doctor --gpu --json`. */
export interface GpuReport {
  /** The versions, and the GPU. */
  platform: Record<string, string>
  checks: GpuCheck[]
  seconds: number
}

export interface GpuTestOptions {
  /** The command that runs a Python script. */
  python: readonly string[]
  device: 'cuda' | 'cpu'
  env: NodeJS.ProcessEnv
  /** Ends the jobs. */
  signal: AbortSignal
}

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

const cannotRun = (why: string): RankzeroError =>
  new RankzeroError(
    'USAGE',
    `the GPU test cannot run: ${why}`,
    'run it on a machine with a GPU, with the Python environment of your training first on PATH',
  )

/** @throws RankzeroError `USAGE` if PyTorch or the device is missing. */
export async function testGpu(options: GpuTestOptions): Promise<GpuReport> {
  const begun = performance.now()
  using root = mkdtempDisposableSync(join(tmpdir(), 'rankzero-gpu-'))
  writeFileSync(join(root.path, 'config.json'), '{}')
  const runOf = (job: string) => listRuns(join(root.path, job)).map((run) => new RunReader(run))[0]
  const findingsOf = (): Finding[] => runOf('faults')?.findings ?? []

  const hung = new AbortController()
  const ended = Promise.all([
    runJob('plain', 0, root.path, options),
    runJob('logged', 1, root.path, options),
    runJob('faults', 2, root.path, { ...options, signal: AbortSignal.any([options.signal, hung.signal]) }),
  ])
  while ((await Promise.race([ended, sleep(GPU_TEST_LOOK_MS)])) === undefined) {
    if (findingsOf().some(({ kind }) => kind === 'hang')) hung.abort()
  }
  const [plain, logged, faults] = await ended
  options.signal.throwIfAborted()
  if (plain.platform === undefined) throw cannotRun(`${plain.error} (${options.python.join(' ')})`)
  const points = [...(runOf('logged')?.points() ?? [])]
  return {
    platform: { rankzero: VERSION, ...plain.platform },
    checks: judge({ plain, logged, faults, points, findings: findingsOf() }),
    seconds: Math.round((performance.now() - begun) / 1000),
  }
}

/** @param ranks 0 runs it without rankzero. */
async function runJob(job: string, ranks: number, root: string, options: GpuTestOptions): Promise<Seen> {
  const { python, device, env, signal } = options
  const flags = ['--nproc', `${ranks}`, '--backend', 'local', '--dir', join(root, job)]
  const wrapper = ranks === 0 ? [] : [...ownCli(env), 'run', ...flags, '--']
  const [program, ...words] = [
    ...wrapper,
    ...python,
    ownFile('lib/python/bridges/doctor_gpu.py'),
    job,
    device,
  ]
  // The test has default settings, and reaches no tracker, bucket or job of the user.
  const clean = Object.fromEntries(Object.entries(env).filter(([name]) => !name.startsWith('RANKZERO_')))
  const own = { RANKZERO_CONFIG: join(root, 'config.json'), LOCAL_RANK: '0', OMP_NUM_THREADS: '1' }
  const child = spawn(program, words, {
    cwd: root,
    env: { ...clean, ...own },
    stdio: 'ignore',
    timeout: GPU_TEST_MS,
  })
  // Unlike the option `signal`, this waits until the job has ended.
  signal.addEventListener('abort', () => child.kill(), { once: true })
  await once(child, 'exit')
  const file = join(root, `${job}.json`)
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8')) as Seen
  if (signal.aborted) return {}
  const how = child.killed
    ? `had no result after ${GPU_TEST_MS / 1000} s`
    : `ended with ${child.signalCode ?? `status ${child.exitCode}`}`
  return { error: `the job ${how}` }
}

/** With the Python on `PATH`. After a signal, the jobs end and their files are removed first. */
export async function testOwnGpu(env: NodeJS.ProcessEnv): Promise<GpuReport> {
  const python = pythonOnPath(env)
  if (python === null) throw cannotRun('there is no python3 on PATH')
  const stop = new AbortController()
  const abort = (name: NodeJS.Signals): void => stop.abort(name)
  for (const name of STOP_SIGNALS) process.once(name, abort)
  try {
    return await testGpu({ python: [resolve(python)], device: 'cuda', env, signal: stop.signal })
  } finally {
    for (const name of STOP_SIGNALS) process.off(name, abort)
    if (stop.signal.aborted) process.kill(process.pid, String(stop.signal.reason))
  }
}

export function gpuText({ platform, checks, seconds }: GpuReport): string {
  const facts = Object.entries(platform).map(([name, text]) => `${style('dim', name.padEnd(8))}  ${text}\n`)
  const rows = checks.map(({ name, result, detail }) => [name, result, detail])
  const count = checks.filter(({ result }) => result === 'passed').length
  const total = `${count} of ${checks.length} checks passed in ${seconds} s`
  return `${facts.join('')}\n${table(['check', 'result', 'detail'], rows)}\n${total}\n`
}
