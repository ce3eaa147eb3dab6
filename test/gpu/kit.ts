/** Jobs of the unmodified CUDA build of PyTorch on simulated GPUs. See README.md. */
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, type TestContext } from 'vitest'
import type { Finding, FindingKind } from '../../lib/record/diagnosis.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { AGES, environment } from '../frameworks/environment.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { type Place, until, type Started } from '../scenario/harness.ts'
import { exclusive } from '../setup/exclusive.ts'
import { CACHE } from '../setup/stamps.js'
import { keyOf } from '../setup/steps.js'
import { buildSimulator, SOURCES } from './build.js'

const HERE = import.meta.dirname
/** Only a job that hangs takes this long (ms) to start, or to get a finding. */
const WAIT_MS = 240_000

export const QUIET = {
  RANKZERO_PROVENANCE: 'no',
  OMP_NUM_THREADS: '1',
  GLOO_SOCKET_IFNAME: 'lo',
  HF_HUB_OFFLINE: '1',
  PYTHONDONTWRITEBYTECODE: '',
}

/** The path of the simulator, which is built at its first use. */
export async function simulator(): Promise<string> {
  const folder = join(CACHE, `cuda-simulator-${keyOf(SOURCES)}`)
  const library = join(folder, 'libcuda.so.1')
  await exclusive(folder, () => {
    if (existsSync(library)) return
    mkdirSync(folder, { recursive: true })
    buildSimulator(`${library}.tmp`)
    renameSync(`${library}.tmp`, library)
  })
  return library
}

export interface Backend {
  python: () => Promise<string>
  env: NodeJS.ProcessEnv
}

export const DEFAULT_BACKEND: Backend = { python: () => Promise.resolve(VENV_PYTHON), env: {} }
/** `ProcessGroupNCCL`, with a proxy thread that spins as it does with a network transport. */
export const EARLIER_BACKEND: Backend = {
  python: () => environment('torch-legacy-nccl', 'newest'),
  env: { TORCH_DIST_USE_NCCL2: '0', CUDASIM_PROXY: '1' },
}
const CUDA_12: Backend = { python: () => environment('torch', 'oldest'), env: { CUDASIM_PROXY: '1' } }

/** The jobs mostly sleep, so they run together. */
export function onEachBackend(tests: (backend: Backend) => void): void {
  const backends = {
    nccl2: DEFAULT_BACKEND,
    ProcessGroupNCCL: EARLIER_BACKEND,
    ...(AGES.includes('oldest') && { 'PyTorch 2.5 for CUDA 12': CUDA_12 }),
  }
  describe.for(Object.entries(backends))('%s', ([, backend]) => {
    describe('jobs', { concurrent: true }, () => {
      tests(backend)
    })
  })
}

export interface JobOptions {
  backend: Backend
  ranks: number
  faulty?: number
  /** Of `rankzero run`. */
  flags?: string[]
  env?: NodeJS.ProcessEnv
  torchrun?: boolean
}

export class GpuJob {
  readonly place: Place
  readonly started: Started

  private constructor(place: Place, started: Started) {
    this.place = place
    this.started = started
  }

  /** @param script Its path from this folder, and its arguments. */
  static async start(test: TestContext, script: string[], options: JobOptions): Promise<GpuJob> {
    const { backend, ranks, faulty = -1, flags = [], env, torchrun } = options
    const [python, library] = [await backend.python(), await simulator()]
    const place = new WheelPlace(QUIET)
    test.onTestFinished(() => place.dispose())
    const launcher = ['-m', 'torch.distributed.run', '--standalone', '--local-addr=127.0.0.1']
    const command = [python, ...(torchrun === true ? [...launcher, `--nproc-per-node=${ranks}`] : [])]
    const [file, ...args] = script
    const words = ['run', ...flags, '--', 'env', `LD_PRELOAD=${library}`, ...command, resolve(HERE, file!)]
    const variables = {
      RANKS: `${ranks}`,
      FAULTY: `${faulty}`,
      CUDASIM_DIR: place.root,
      ...backend.env,
      ...env,
    }
    let job!: GpuJob
    // Imports take a whole core. Several at a time would starve the ranks of other jobs, and make them slow.
    await exclusive(join(CACHE, 'gpu-start'), async () => {
      job = new GpuJob(place, place.start([...words, ...args], variables))
      await job.until('its first batch', () => existsSync(join(place.root, 'loading')) || job.status?.phases)
    })
    return job
  }

  /** As it is stored, which costs no process. */
  get status(): RunStatus | null {
    return this.place.runs().length === 0 ? null : this.place.picture()
  }

  /** Kernels compute nothing, so what the checks of values find means nothing. */
  get findings(): Finding[] {
    return (this.status?.findings ?? []).filter(({ kind }) => kind !== 'nonfinite' && kind !== 'drift')
  }

  /** Fails with the job's output if it ends before `look` returns something. */
  async until<T>(what: string, look: () => T): Promise<NonNullable<Exclude<T, false>>> {
    const failed = this.started.ended.then(({ stderr }) => {
      if (!look()) throw new Error(`the job ended before ${what}:\n${stderr.slice(-4000)}`)
    })
    await Promise.race([failed, until(what, WAIT_MS, look)])
    return look() as NonNullable<Exclude<T, false>>
  }

  finding(kind: FindingKind): Promise<Finding> {
    return this.until(`a ${kind} finding`, () => this.findings.find((one) => one.kind === kind))
  }

  /** Starts a fault of simulated.py, or lets a script go on. */
  create(name: string): void {
    writeFileSync(join(this.place.root, name), '')
  }

  remove(name: string): void {
    rmSync(join(this.place.root, name))
  }
}
