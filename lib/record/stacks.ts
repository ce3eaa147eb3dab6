/** The `stack` record of a probe, and how stacks are read and grouped. */
import type { ProbeRecord, Stack, StackFrame } from './diagnosis.ts'
import { DEFAULT_ROLE } from './index.ts'

/** The oldest unfinished collective of a rank, according to PyTorch's Flight Recorder. */
export interface PendingCollective {
  name: string
  /** The name of its process group. */
  group: string
  /** Its sequence number in the group. Absent for point-to-point calls. */
  number?: number
  /** The ranks of the group. Absent if these are all ranks. */
  members?: number[]
  /** How many values this rank has passed, if all ranks must pass the same number. */
  values?: number
}

/** What the GPU of a blocked rank is doing. */
export interface DeviceState {
  /**
   * `waiting`: its training stream has reached a collective. `queued`: it has unfinished work, and whether
   * that runs or waits is unknown, as in a step that is not timed. A GPU that cannot be queried is `queued`.
   */
  state: 'idle' | 'computing' | 'waiting' | 'queued'
  /** How many of the probe's events it has passed. */
  passed?: number
}

/** Cumulative work of a process's other threads and of its descendants. */
export interface HelperWork {
  cpuMs: number
  ioBytes: number
}

export interface StackSample {
  /** Outermost first. */
  frames: StackFrame[]
  /** Null if there is none, and absent if that is unknown. */
  pending?: PendingCollective | null
  /** Absent without CUDA, and unless the main thread is blocked. */
  device?: DeviceState
  /** The main thread reads standard input. */
  prompt?: boolean
  /** Some thread is in `fsync`, or blocked in disk I/O. */
  isInLongCall?: boolean
  /** The stack of another thread that is saving or loading a checkpoint, or compiling. */
  longCall?: StackFrame[]
  /** Why there are no frames. */
  error?: string
  helpers?: HelperWork
}

export const STOPPED = 'the process is stopped'

const OWN_FILE = /\/rankzero\/_(?:diagnosis|base)\//
const INSTALLED_FILE = /\/(?:site|dist)-packages\//
const STANDARD_FILE = /^<|\/lib(?:64)?\/python\d[\d.t]*\/(?!(?:site|dist)-packages\/)/
const FRAMEWORK_FILE = /-packages\/torch\/|\/torchinductor_|\/rankzero\/(?:_\w+\/)?\w+\.py$/
const C10D_FILE = /\/torch\/distributed\/distributed_c10d\.py$/

/** Each as `file function`. Compiled code runs in some of the compilers' files, so those need a function. */
const LONG_CALLS = [
  /\/torch\/(?:serialization\.py |distributed\/checkpoint\/)/,
  /\/(?:safetensors\/|orbax\/checkpoint\/|shutil\.py )/,
  / (?:_?(?:save|load)_checkpoint|(?:save|from)_pretrained)$/,
  /\/torch\/(?:_dynamo\/convert_frame\.py _compile$|_inductor\/compile_fx\.py compile_fx)/,
  /\/(?:torch\/utils\/cpp_extension|(?:triton\/compiler|jax\/_src)\/compiler)\.py /,
]

const isLongCall = ({ file, function: name }: StackFrame): boolean =>
  LONG_CALLS.some((call) => call.test(`${file} ${name}`))

export const isCollective = ({ file }: StackFrame): boolean => C10D_FILE.test(file)

/**
 * Whether a thread is saving or loading a checkpoint, or compiling, which can block for any time. A thread
 * that has called a collective from there only waits for other ranks.
 */
export const isInLongCall = (frames: readonly StackFrame[]): boolean =>
  frames.findLastIndex(isLongCall) > frames.findLastIndex(isCollective)

export const isInLoader = (frames: readonly StackFrame[]): boolean =>
  frames.some(({ file }) => file.includes('/torch/utils/data/'))

const isFrame = (frame: Partial<StackFrame> | null): frame is StackFrame =>
  typeof frame?.file === 'string' && typeof frame.function === 'string' && typeof frame.line === 'number'

/** Omits the frames of the probe's own wrappers. */
export function stackSampleOf(record: ProbeRecord): StackSample {
  const frames = Array.isArray(record['frames']) ? record['frames'].filter(isFrame) : []
  return { ...(record as Partial<StackSample>), frames: frames.filter(({ file }) => !OWN_FILE.test(file)) }
}

/** The innermost frame of the user's code. If the trainer itself is installed, that of any package. */
export function userFrame(frames: readonly StackFrame[]): StackFrame | undefined {
  const candidates = frames.filter(({ file }) => !STANDARD_FILE.test(file) && !FRAMEWORK_FILE.test(file))
  return candidates.findLast(({ file }) => !INSTALLED_FILE.test(file)) ?? candidates.at(-1) ?? frames.at(-1)
}

/** The collective that a rank waits in, or undefined if it does not wait for other ranks. */
export function collectiveOf(
  sample: StackSample,
  counters: Readonly<Record<string, number>>,
): string | undefined {
  const onDevice = sample.device?.state === 'waiting' ? 'a collective' : undefined
  return sample.pending?.name ?? hostWaitOf(sample.frames, counters) ?? onDevice
}

/** The call in which the main thread itself waits for other ranks. */
export function hostWaitOf(
  frames: readonly StackFrame[],
  counters: Readonly<Record<string, number>>,
): string | undefined {
  if (counters['group'] === 1) return 'init_process_group'
  const call = frames.find(isCollective)
  if (call !== undefined) return call.function.replace(/^_+/, '')
  return (counters['waiting'] ?? 0) > 0 ? 'a collective' : undefined
}

export interface RankStack extends Omit<Stack, 'ranks'> {
  rank: number
}

/** Merges equal stacks. The smallest groups come first, because they are the likely culprits. */
export function groupStacks(stacks: readonly RankStack[]): Stack[] {
  const groups = new Map<string, Stack>()
  for (const { rank, role = DEFAULT_ROLE, frames, collective, error } of stacks) {
    const key = JSON.stringify([role, collective, error, frames])
    const group = groups.get(key) ?? {
      ...(role !== DEFAULT_ROLE && { role }),
      ranks: [],
      frames,
      ...(collective !== undefined && { collective }),
      ...(error !== undefined && { error }),
    }
    group.ranks.push(rank)
    groups.set(key, group)
  }
  return [...groups.values()].sort((a, b) => a.ranks.length - b.ranks.length)
}
