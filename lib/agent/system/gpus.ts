/** Samples the job's GPUs with nvidia-smi, and keeps sampling the working ones when one is lost. */
import { execFile, type ChildProcess } from 'node:child_process'
import { GPU_ERROR_CHARS_MAX, GPU_INDEXES_MAX, GPU_QUERY_MS, GPU_RECHECK_MS } from '../limits.ts'
import { BASIC_QUERY, FULL_QUERY, gpusOf, isVisible, type GpuReading } from './core-gpus.ts'

type Take = (gpu: GpuReading) => void

/** `isLoss`: the node has GPUs and one of them fails, as opposed to a node without a working driver. */
export type ReportGpus = (message: string, isLoss: boolean) => void

interface Result {
  /** Indexes of the GPUs that returned at least one value. */
  working: number[]
  /** Null if the query succeeded. */
  error: string | null
}

interface Output {
  stdout: string
  error: Result['error']
}

const NO_RESPONSE = 'no response'
const ALL_INDEXES = Array.from({ length: GPU_INDEXES_MAX }, (_, index) => index)

export class Gpus {
  readonly #path: string
  readonly #report: ReportGpus
  /** Running queries by selector. A process that is stuck in the driver survives SIGKILL and stays here. */
  readonly #running = new Map<string, ChildProcess>()
  /** GPUs that have returned values at any time. */
  readonly #known = new Set<number>()
  readonly #reported = new Set<number | 'loss' | 'driver'>()
  /** Set while the query of all GPUs fails: the GPUs to query instead, and until when. */
  #subset: { indexes: number[]; until: number } | null = null
  #fields = FULL_QUERY
  /** CUDA_VISIBLE_DEVICES of each process of the job. */
  #visible: readonly (string | undefined)[] = []
  readonly #uuids = new Map<number, string>()
  #isBusy = false
  #isClosed = false

  constructor(path: string, report: ReportGpus) {
    this.#path = path
    this.#report = report
  }

  /** Does nothing while the previous sample is in progress. Never rejects. */
  async sample(at: number, visible: readonly (string | undefined)[], take: Take): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    this.#visible = visible
    const subset = this.#subset !== null && at < this.#subset.until ? this.#subset.indexes : null
    const { working, error } = await this.#query(subset ?? [], take)
    if (error === null && subset?.length === 0) this.#subset = null
    if (error !== null && subset?.length !== 0) {
      for (const index of subset ?? this.#candidates(error)) {
        if (!working.includes(index)) working.push(...(await this.#query([index], take)).working)
      }
      this.#subset = { indexes: working.toSorted((a, b) => a - b), until: at + GPU_RECHECK_MS }
    }
    if (!this.#isClosed) this.#compare(working, error)
    this.#isBusy = false
  }

  /** Whether nvidia-smi lists other GPUs, but has never listed this one. */
  isHidden(uuid: string): boolean {
    return !this.#isBusy && this.#uuids.size > 0 && ![...this.#uuids.values()].includes(uuid)
  }

  close(): void {
    this.#isClosed = true
    for (const child of this.#running.values()) child.kill('SIGKILL')
  }

  #isOurs(index: number): boolean {
    const gpu = { index, uuid: this.#uuids.get(index) ?? '' }
    return this.#visible.some((visible) => isVisible(gpu, visible))
  }

  /** The indexes to try one by one. If a GPU was lost before the run began, their number is unknown. */
  #candidates(error: string): number[] {
    if (this.#known.size > 0) return [...this.#known]
    const isAboutGpu = error === NO_RESPONSE || error.includes('GPU')
    return isAboutGpu ? ALL_INDEXES : []
  }

  #compare(working: readonly number[], error: string | null): void {
    const isFirst = this.#known.size === 0
    for (const index of working) this.#known.add(index)
    const cause = error === null ? '' : ` (nvidia-smi: ${error})`
    const isLost = (index: number): boolean => !working.includes(index) && this.#isOurs(index)
    const lost = [...this.#known].filter((index) => isLost(index) && !this.#reported.has(index))
    const others = working.length > 0 ? 'the other GPUs are still sampled' : 'no GPU is sampled'
    const advice = 'check nvidia-smi, and dmesg for Xid errors'
    if (lost.length > 0) {
      for (const index of lost) this.#reported.add(index)
      const subject = `${lost.length > 1 ? 'GPUs' : 'GPU'} ${lost.join(', ')}`
      this.#report(`${subject} stopped responding${cause}; ${others}: ${advice}`, true)
    } else if (isFirst && error !== null) {
      // A slow first query, while the driver loads, is not a lost GPU.
      if (working.length > 0 && error === NO_RESPONSE) return
      if (working.length > 0 && !ALL_INDEXES.some(isLost)) return
      const kind = working.length > 0 ? 'loss' : 'driver'
      if (this.#reported.has(kind)) return
      this.#reported.add(kind)
      if (kind === 'loss') this.#report(`a GPU does not respond${cause}; ${others}: ${advice}`, true)
      else this.#report(`GPU metrics are unavailable${cause}`, false)
    }
  }

  /** Queries the GPUs with these indexes, or all if there are none. A failed query may still print rows. */
  async #query(indexes: readonly number[], take: Take): Promise<Result> {
    const { stdout, error } = await this.#run(indexes.join(','))
    if (error?.includes('not a valid field') === true && this.#fields !== BASIC_QUERY) {
      this.#fields = BASIC_QUERY
      return this.#query(indexes, take)
    }
    const working: number[] = []
    for (const gpu of this.#isClosed ? [] : gpusOf(stdout)) {
      if (gpu.uuid.startsWith('GPU-')) this.#uuids.set(gpu.index, gpu.uuid)
      if (gpu.values.length === 0) continue
      if (this.#isOurs(gpu.index)) take(gpu)
      working.push(gpu.index)
    }
    return { working, error }
  }

  #run(selector: string): Promise<Output> {
    const silent = { stdout: '', error: NO_RESPONSE }
    if (this.#isClosed || this.#running.has(selector)) return Promise.resolve(silent)
    const args = [`--query-gpu=${this.#fields}`, '--format=csv,noheader,nounits']
    if (selector !== '') args.push('-i', selector)
    return new Promise<Output>((resolve) => {
      const child = execFile(this.#path, args, (failure, stdout, stderr) => {
        clearTimeout(timer)
        this.#running.delete(selector)
        if (failure === null) return resolve({ stdout, error: null })
        resolve({ stdout, error: errorLine(`${stderr}\n${stdout}`) || `failed with ${failure.code}` })
      })
      // The `timeout` option of execFile would wait for the killed process to exit.
      const timer = setTimeout(() => {
        child.kill('SIGKILL')
        resolve(silent)
      }, GPU_QUERY_MS).unref()
      this.#running.set(selector, child)
      child.unref()
    }).catch(() => silent)
  }
}

/** The first line that is not a row of values. nvidia-smi prints most errors to stdout. */
function errorLine(output: string): string {
  const line = output.split('\n').find((each) => each.trim() !== '' && !/^\d+,/.test(each)) ?? ''
  return line.trim().slice(0, GPU_ERROR_CHARS_MAX)
}
