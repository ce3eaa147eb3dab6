/** Tells from the counters, /proc facts and stacks of one process whether it works, waits or is stuck. */
import {
  collectiveOf,
  stackSampleOf,
  type HelperWork,
  type PendingCollective,
  type StackSample,
} from '../../record/stacks.ts'
import type { ObservedProcess } from '../types.ts'
import { HELPER_CPU_SHARE, HELPER_IO_RATE, MAIN_CPU_SHARE, MAIN_IO_BYTES, RATE_MS_MIN } from './limits.ts'

const WORK_COUNTERS = ['steps', 'batches', 'forwards', 'backwards', 'collectives']
const STATE_COUNTERS = ['waiting', 'loading', 'compiling', 'group']

const DEBUGGER_FILE = /\/python[\d.t]+\/(?:pdb|code|getpass)\.py$|\/(?:pudb|ipdb|_pyrepl|prompt_toolkit)\//
const PAUSED_FUNCTION = /^_?do_wait_suspend$|^_input_request$/
const MODULE_FILE = /\/torch\/nn\/modules\/module\.py$/
/** One write, fsync or copy of these can take minutes, and /proc counts its bytes only at its end. */
const SAVING_FILE = /\/torch\/(?:serialization\.py$|distributed\/checkpoint\/)|\/safetensors\/|\/shutil\.py$/

const isAttended = ({ file, function: name }: StackSample['frames'][number]): boolean =>
  DEBUGGER_FILE.test(file) || PAUSED_FUNCTION.test(name)

export class RankWatch {
  readonly process: ObservedProcess
  /** The newest stack since `reset()`, and their number. */
  sample: StackSample | null = null
  samples = 0
  /** When its last stack was requested. */
  askedAt = -Infinity
  /** The Flight Recorder is not read for every stack, so this may come from an earlier one. */
  pending: PendingCollective | null | undefined
  #counters = ''
  #start: { at: number; ioBytes: number; cpuMs: number } = { at: 0, ioBytes: 0, cpuMs: 0 }
  #helpers: (HelperWork & { at: number }) | undefined
  #hasMoved = false

  constructor(process: ObservedProcess) {
    this.process = process
  }

  /** The sum of the counters that only grow. */
  get work(): number {
    return WORK_COUNTERS.reduce((sum, name) => sum + (this.process.counters[name] ?? 0), 0)
  }

  get isStopped(): boolean {
    return this.process.alive && this.process.os.state === 'T'
  }

  /** The collective that it waits in. A stopped process takes no part in one, even from the inside. */
  get collective(): string | undefined {
    if (this.isStopped || !this.process.alive) return undefined
    return collectiveOf({ frames: this.sample?.frames ?? [], pending: this.pending }, this.process.counters)
  }

  /** A person holds it in a debugger or at a prompt. */
  get isAttended(): boolean {
    const { sample } = this
    return this.process.os.state === 't' || sample?.prompt === true || sample?.frames.some(isAttended) === true
  }

  /** It shows no progress, but may be working in a way that cannot be seen. */
  get mayBeWorking(): boolean {
    const { alive, os, counters } = this.process
    if (this.isStopped || !alive) return false
    if (os.ioBytes === undefined || counters['compiling'] === 1 || this.#isBusy()) return true
    return this.sample?.frames.some(({ file }) => SAVING_FILE.test(file)) === true
  }

  /** Starts a new pause. */
  reset(now: number): void {
    const { ioBytes = 0, mainCpuMs = 0 } = this.process.os
    this.#start = { at: now, ioBytes, cpuMs: mainCpuMs }
    this.sample = null
    this.samples = 0
    this.pending = this.#helpers = undefined
    this.#hasMoved = false
  }

  /** Takes the newest observation. True if it shows progress. */
  update(now: number): boolean {
    const { counters, os, records } = this.process
    const previous = this.#counters
    this.#counters = `${this.work} ${STATE_COUNTERS.map((name) => counters[name]).join()}`
    const record = records.findLast(({ type }) => type === 'stack')
    const hasWorked = record !== undefined && this.#takeSample(stackSampleOf(record), now)
    if (this.#counters !== previous || hasWorked) return true
    // A rank that waits may spin, or exchange keep-alives with the store.
    if (this.collective !== undefined) return false
    const hasIo = (os.ioBytes ?? 0) - this.#start.ioBytes >= MAIN_IO_BYTES
    return hasIo || (this.#hasMoved && this.#isBusy())
  }

  #takeSample(sample: StackSample, now: number): boolean {
    const [previous, wasPending] = [this.sample, this.pending]
    this.sample = sample
    this.samples++
    if (sample.pending !== undefined) this.pending = sample.pending
    if (wasPending !== undefined && JSON.stringify(wasPending) !== JSON.stringify(this.pending)) return true
    const helpersWork = this.#helpersWork(sample.helpers, now)
    if (this.collective !== undefined) return false
    const isComparable = previous !== null && previous.frames.length > 0 && sample.frames.length > 0
    const hasMoved = isComparable && JSON.stringify(previous.frames) !== JSON.stringify(sample.frames)
    this.#hasMoved ||= hasMoved
    // Forward passes of a bare module have no counter, and need little CPU if a device does the work.
    return helpersWork || (hasMoved && sample.frames.some(({ file }) => MODULE_FILE.test(file)))
  }

  #helpersWork(helpers: HelperWork | undefined, now: number): boolean {
    if (helpers === undefined) return false
    const start = (this.#helpers ??= { ...helpers, at: now })
    const elapsed = now - start.at
    if (elapsed < RATE_MS_MIN) return false
    this.#helpers = { ...helpers, at: now }
    // The totals fall when a child exits, which is work too.
    const [cpuMs, ioBytes] = [helpers.cpuMs - start.cpuMs, helpers.ioBytes - start.ioBytes]
    return Math.abs(cpuMs) >= HELPER_CPU_SHARE * elapsed || Math.abs(ioBytes) >= HELPER_IO_RATE * elapsed
  }

  #isBusy(): boolean {
    const { os, observedAt } = this.process
    const elapsed = Math.max(RATE_MS_MIN, observedAt - this.#start.at)
    return (os.mainCpuMs ?? 0) - this.#start.cpuMs >= MAIN_CPU_SHARE * elapsed
  }
}
