/** Tells from the counters, /proc facts and stacks of one process whether it works, waits or is stuck. */
import {
  collectiveOf,
  type DeviceState,
  type HelperWork,
  hostWaitOf,
  isCollective,
  isInLoader,
  isInLongCall,
  type PendingCollective,
  type StackSample,
  stackSampleOf,
} from '../../record/stacks.ts'
import type { ObservedProcess } from '../types.ts'
import {
  HANG_MS,
  HELPER_CPU_SHARE,
  HELPER_IO_RATE,
  MAIN_CPU_SHARE,
  MAIN_IO_BYTES,
  RATE_MS_MIN,
} from './limits.ts'

const WORK_COUNTERS = ['steps', 'batches', 'forwards', 'backwards', 'collectives']
const STATE_COUNTERS = ['waiting', 'loading', 'compiling', 'group']

const DEBUGGER_FILE = /\/python[\d.t]+\/(?:pdb|code|getpass)\.py$|\/(?:pudb|ipdb|_pyrepl|prompt_toolkit)\//
const PAUSED_FUNCTION = /^_?do_wait_suspend$|^_input_request$/
const MODULE_FILE = /\/torch\/nn\/modules\/module\.py$/
/** Loading a large library from a cold network disk only causes page faults, which /proc does not count. */
const IMPORTING_FILE = /^<frozen importlib|\/ctypes\/__init__\.py$/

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
  /** The same holds for this. */
  device: DeviceState | undefined
  /** Its GPU is stalled behind a collective that no recorder shows. Set by `markRanksAhead`. */
  isAhead = false
  /** Its main thread is blocked, and its GPU has a collective that a peer lacks. Set by `markUnmatched`. */
  isUnmatched = false
  #work = 0
  #state = ''
  #start = { at: 0, cpuMs: 0, mainCpuMs: 0, ioBytes: 0 }
  #io = { at: 0, bytes: 0 }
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
    const { pending, device, process } = this
    const seen = collectiveOf({ frames: this.sample?.frames ?? [], pending, device }, process.counters)
    return seen ?? (this.isAhead ? 'a collective' : undefined)
  }

  /** Its GPU has work, or could not be asked. */
  get isDeviceBusy(): boolean {
    if (this.isStopped || !this.process.alive || this.process.counters['cuda'] !== 1) return false
    return this.device?.state !== 'idle'
  }

  /** A person holds it in a debugger or at a prompt. */
  get isAttended(): boolean {
    const { sample } = this
    return (
      this.process.os.state === 't' || sample?.prompt === true || sample?.frames.some(isAttended) === true
    )
  }

  /**
   * Whether a thread is saving, loading or compiling, which prevents an abort. `loader`: only for a
   * DataLoader, where that takes no longer than any other way to read a sample.
   */
  get longCall(): 'loader' | 'other' | null {
    if (this.isStopped || !this.process.alive) return null
    const { frames = [], longCall, isInLongCall: isSyncing = false } = this.sample ?? {}
    const isWaiting = this.isUnmatched && this.process.counters['compiling'] !== 1
    const isMain = this.#isMainInLongCall() && !isWaiting
    if (isSyncing || (longCall !== undefined && !isInLoader(longCall))) return 'other'
    if (isMain && this.process.counters['loading'] !== 1 && !isInLoader(frames)) return 'other'
    return isMain || longCall !== undefined ? 'loader' : null
  }

  #isMainInLongCall(): boolean {
    const [frames, { counters }] = [this.sample?.frames ?? [], this.process]
    if (frames.some(isCollective)) return isInLongCall(frames)
    return counters['compiling'] === 1 || (isInLongCall(frames) && hostWaitOf(frames, counters) === undefined)
  }

  /** It shows no progress, but may be working in a way that cannot be seen. */
  get mayBeWorking(): boolean {
    const { alive, os, counters } = this.process
    if (this.isStopped || !alive) return false
    // The host of a rank may have queued a collective behind minutes of work.
    if (this.collective !== undefined) return this.device?.state === 'computing'
    if (this.isDeviceBusy) return true
    if (os.ioBytes === undefined || this.#isBusy()) return true
    const frames = this.sample?.frames ?? []
    if (frames.length === 0) return counters['group'] === 0
    return IMPORTING_FILE.test(frames.at(-1)!.file)
  }

  /** Since `reset()`, it has used next to no CPU, and its main thread has done no I/O. */
  get isIdle(): boolean {
    const { os, observedAt } = this.process
    const elapsed = Math.max(RATE_MS_MIN, observedAt - this.#start.at)
    const usesCpu = this.#isBusy() || (os.cpuMs ?? 0) - this.#start.cpuMs >= HELPER_CPU_SHARE * elapsed
    return !usesCpu && os.ioBytes === this.#start.ioBytes
  }

  /** Starts a new pause. */
  reset(now: number): void {
    const { ioBytes = 0, cpuMs = 0, mainCpuMs = 0 } = this.process.os
    this.#start = { at: now, cpuMs, mainCpuMs, ioBytes }
    this.#io = { at: now, bytes: ioBytes }
    this.sample = null
    this.samples = 0
    this.pending = this.device = this.#helpers = undefined
    this.#hasMoved = this.isAhead = this.isUnmatched = false
  }

  /** Takes the newest observation. `moved`: it has entered or left a call, which an exception also does. */
  update(now: number): 'worked' | 'moved' | 'still' {
    const { counters, records } = this.process
    const [work, state] = [this.#work, this.#state]
    this.#work = this.work
    this.#state = STATE_COUNTERS.map((name) => counters[name]).join()
    const record = records.findLast(({ type }) => type === 'stack')
    const hasWorked = record !== undefined && this.#takeSample(stackSampleOf(record), now)
    if (this.#work !== work || hasWorked) return 'worked'
    if (this.#isMainInLongCall()) {
      // A host spins while it copies from a GPU that waits in a collective.
      const maySpin = this.device?.state === 'waiting' || (this.isDeviceBusy && Boolean(this.pending))
      const hasIo = (this.process.os.ioBytes ?? 0) !== this.#start.ioBytes
      if (hasIo || (this.#isBusy() && (!maySpin || counters['compiling'] === 1))) return 'worked'
    }
    // A rank that waits may spin, or exchange keep-alives with the store.
    const isWaiting = hostWaitOf(this.sample?.frames ?? [], counters) !== undefined
    if (!isWaiting && (this.#hasIo(now) || (this.#hasMoved && this.#isBusy()))) return 'worked'
    return this.#state === state ? 'still' : 'moved'
  }

  #hasIo(now: number): boolean {
    const { ioBytes = 0 } = this.process.os
    if (ioBytes - this.#io.bytes >= MAIN_IO_BYTES) return true
    if (now - this.#io.at >= HANG_MS) this.#io = { at: now, bytes: ioBytes }
    return false
  }

  #takeSample(sample: StackSample, now: number): boolean {
    const [previous, wasPending, wasPassed] = [this.sample, this.pending, this.device?.passed]
    const wasInLongCall = previous !== null && this.longCall !== null
    this.sample = sample
    this.samples++
    if (wasInLongCall && this.longCall === null) return true
    if (sample.pending !== undefined) this.pending = sample.pending
    this.device = sample.device ?? this.device
    if (wasPassed !== undefined && wasPassed !== this.device?.passed) return true
    if (wasPending !== undefined && JSON.stringify(wasPending) !== JSON.stringify(this.pending)) return true
    const hasBusyHelpers = this.#helpersWork(sample.helpers, now)
    if (hasBusyHelpers && (sample.longCall !== undefined || sample.isInLongCall === true)) return true
    // NCCL's proxy thread spins while a collective is unfinished.
    const helpersWork = hasBusyHelpers && this.collective === undefined
    if (hostWaitOf(sample.frames, this.process.counters) !== undefined) return false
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
    return (os.mainCpuMs ?? 0) - this.#start.mainCpuMs >= MAIN_CPU_SHARE * elapsed
  }
}
