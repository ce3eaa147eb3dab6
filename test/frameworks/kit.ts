/**
 * Scripts of examples/frameworks in a place of their own, as their users start them, and what their runs
 * have, in an environment per framework and age.
 */
import { cpSync, readdirSync, rmSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { afterEach, beforeAll, beforeEach, describe, expect } from 'vitest'
import { agesOf, environment, extensionsOf, type Age } from './environment.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { envOf, VENV_PYTHON } from '../python/kit.ts'
import { until, type Ended } from '../scenario/harness.ts'
import { sized } from '../setup/tier.ts'

const EXAMPLES = resolve(import.meta.dirname, '../../examples')
/** A run ends soon after its processes; this (ms) is for a run that hangs. */
const END_MS_MAX = 120_000

/** Frameworks tell their makers that they are used: not from a test. */
const QUIET = {
  DO_NOT_TRACK: '1', HF_HUB_DISABLE_TELEMETRY: '1', MLFLOW_DISABLE_TELEMETRY: 'true',
  RAY_USAGE_STATS_ENABLED: '0',
}

/** Ray's workers would wait for all else that the machine does. */
const PACE = { OMP_NUM_THREADS: '1', RAY_worker_niceness: '0', TOKENIZERS_PARALLELISM: 'false' }

/** Modules of PyTorch are thousands: ranks that compile them anew at each start need minutes. */
const COMPILED = { PYTHONDONTWRITEBYTECODE: '' }

/** Each rank takes seconds to import its framework. */
export const RANKS = sized({ long: 2, full: 4 })

export const upTo = (n: number, every = 1, from = 0): number[] =>
  Array.from({ length: n }, (_, i) => from + i * every)

/** The same value for each of so many ranks: `{ 0: value, 1: value … }`. */
export const onEach = <T>(ranks: number, value: T): Record<number, T> =>
  Object.fromEntries(upTo(ranks).map((rank) => [rank, value]))

export class Scripts extends WheelPlace {
  /** Where the scripts are. */
  readonly folder = join(this.root, 'frameworks')
  readonly python: string

  constructor(python = VENV_PYTHON) {
    super({
      ...pathOf(python), ...extensionsOf(python), ...QUIET, ...PACE, RANKZERO_PROVENANCE: 'no',
    })
    this.python = python
    const filter = (path: string): boolean => !/node_modules|__pycache__/.test(path)
    cpSync(EXAMPLES, this.root, { recursive: true, filter })
  }

  torchrun(ranks: number, ...script: string[]): string[] {
    const launcher = [this.python, '-m', 'torch.distributed.run', '--standalone', `--nproc-per-node=${ranks}`]
    return [...launcher, ...script]
  }

  /** `rankzero run OPTIONS -- COMMAND`; the client is found as by anybody who has not installed it. */
  async supervised(options: string[], command: string[], env: NodeJS.ProcessEnv = {}): Promise<Ended> {
    const own = { ...envOf(this), ...COMPILED, PYTHONPATH: undefined, ...env }
    const done = ok(await this.run(['run', ...options, '--', ...command], own, this.folder))
    this.expectNoFindings()
    return done
  }

  /** The command alone, with rankzero installed: `init()` starts what it needs, and the run ends after it. */
  async alone(command: string[], env: NodeJS.ProcessEnv = {}): Promise<Ended> {
    const own = { ...envOf(this), ...COMPILED, ...env }
    // A place takes what is no path for a command of rankzero.
    const done = ok(await this.run(['/usr/bin/env', ...command], own, this.folder))
    await until('the end of the run', END_MS_MAX, () => this.picture()?.state === 'ended')
    this.expectNoFindings()
    return done
  }

  /**
   * Every script is healthy, so any finding is a false alarm. But the tests that run beside it do slow ranks
   * down, so diagnosis/traces.test.ts checks for stragglers, in recordings of these jobs.
   */
  private expectNoFindings(): void {
    for (const run of this.runs()) {
      const findings = this.picture(run)?.findings?.filter(({ kind }) => kind !== 'straggler')
      expect(findings, `findings of ${run}`).toEqual([])
    }
  }

  /** The command with `rankzero run` or without, as the test's title says. */
  either(isSupervised: boolean, command: string[], env: NodeJS.ProcessEnv = {}): Promise<Ended> {
    return isSupervised ? this.supervised([], command, env) : this.alone(command, env)
  }

  /** Of each rank that has the metric, its steps, ascending: a point that came twice is there twice. */
  stepsOf(metric: string, run = 'latest'): Record<number, number[]> {
    const steps: Record<number, number[]> = {}
    for (const { rank, step } of this.points(run, '--metric', metric)) (steps[rank] ??= []).push(step)
    return steps
  }

  /** Names of all metrics but those of PyTorch and of the node, which come by themselves. */
  metrics(run = 'latest'): string[] {
    const names = this.points(run).map(({ metric }) => metric)
    return [...new Set(names)].filter((name) => !/^(torch|sys)\//.test(name)).sort()
  }

  assets(): string[] {
    return (this.status().assets?.newest ?? []).map(({ name }) => name).sort()
  }
}

/** Programs of the environment, such as `accelerate`, are found as after `source bin/activate`. */
const pathOf = (python: string): NodeJS.ProcessEnv =>
  ({ PATH: [dirname(python), dirname(VENV_PYTHON), process.env['PATH']].join(':') })

function ok(done: Ended): Ended {
  expect(done.code, done.stderr + done.stdout).toBe(0)
  return done
}

/** DeepSpeed leaves them in shared memory. */
export function removeDeepSpeedBuffers(): void {
  for (const name of readdirSync('/dev/shm')) {
    if (name.startsWith('deepspeed_allreduce_buffer_')) rmSync(`/dev/shm/${name}`, { force: true })
  }
}

type Tests = (scripts: () => Scripts, age: Age) => void

/** Tests that need other libraries in versions that the framework's oldest one does not support. */
export const ofNewest = (framework: string, tests: Tests): void => ofEachAge(framework, tests, ['newest'])

/** The tests of a framework, with its newest version, and in the full tier with its oldest too. */
export function ofEachAge(framework: string, tests: Tests, ages = agesOf(framework)): void {
  for (const age of ages) describe(`${framework}, ${age}`, () => {
    let python: string
    let scripts: Scripts
    beforeAll(async () => {
      python = await environment(framework, age)
    })
    beforeEach(() => {
      scripts = new Scripts(python)
    })
    afterEach(() => {
      scripts.dispose()
    })
    tests(() => scripts, age)
  })
}
