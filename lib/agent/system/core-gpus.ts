/** Reads the output of nvidia-smi, and selects GPUs as CUDA_VISIBLE_DEVICES does. Pure. */
import type { GpuHealth } from '../../record/diagnosis.ts'

/** The fields that every driver knows. */
export const BASIC_QUERY = 'index,utilization.gpu,memory.used,memory.total,power.draw,temperature.gpu'
export const FULL_QUERY = [
  BASIC_QUERY,
  'clocks.sm,clocks_throttle_reasons.active',
  'ecc.errors.corrected.volatile.total,ecc.errors.uncorrected.volatile.total,uuid',
].join()

const BASIC_NAMES = ['utilization', 'memory', 'memory/total', 'power', 'temperature']
const MIB = 2 ** 20
/** Bits of NVML's clock event reasons. */
const IDLE_BIT = 0x1
const THROTTLE_BITS = { power: 0x4 | 0x80, thermal: 0x20 | 0x40, hardware: 0x8 }

export interface GpuReading {
  index: number
  /** Empty if unknown. */
  uuid: string
  names: string[]
  /** What a GPU does not report, such as utilization under MIG, is left out. */
  values: number[]
  health: GpuHealth
}

const numberOf = (cell = ''): number => (cell === '' ? NaN : Number(cell))

export function gpusOf(csv: string): GpuReading[] {
  return csv.split('\n').flatMap((line) => {
    const [index = '', ...cells] = line.split(',').map((cell) => cell.trim())
    return /^\d+$/.test(index) && cells.length >= BASIC_NAMES.length ? readingOf(Number(index), cells) : []
  })
}

function readingOf(index: number, cells: readonly string[]): GpuReading {
  const [clock, reasons, corrected, uncorrected, uuid = ''] = cells.slice(BASIC_NAMES.length)
  const bits = numberOf(reasons)
  const throttles = Number.isNaN(bits) ? [] : Object.entries(THROTTLE_BITS)
  const [smMHz, eccCorrected, eccUncorrected] = [numberOf(clock), numberOf(corrected), numberOf(uncorrected)]
  const more: [string, number][] = [
    ['clock/sm', smMHz],
    ...throttles.map(([name, mask]): [string, number] => [`throttle/${name}`, Number((bits & mask) !== 0)]),
    ['ecc/corrected', eccCorrected],
    ['ecc/uncorrected', eccUncorrected],
  ]
  const metrics = [
    ...BASIC_NAMES.map(
      (name, at) => [name, numberOf(cells[at]) * (name.startsWith('memory') ? MIB : 1)] as const,
    ),
    ...more,
  ].filter(([, value]) => Number.isFinite(value))
  return {
    index,
    uuid,
    names: metrics.map(([name]) => `sys/gpu/${index}/${name}`),
    values: metrics.map(([, value]) => value),
    health: {
      index,
      // An idle GPU lowers its clock, which is a result of a slow rank and not its cause.
      ...(Number.isFinite(smMHz) && (bits & IDLE_BIT) === 0 && { smMHz }),
      throttles: throttles.filter(([, mask]) => (bits & mask) !== 0).map(([name]) => name),
      ...(Number.isFinite(eccCorrected) && { eccCorrected }),
      ...(Number.isFinite(eccUncorrected) && { eccUncorrected }),
    },
  }
}

/** CUDA ignores everything from the first invalid entry on, such as -1. */
function entriesOf(visible: string): string[] {
  const entries = visible.split(',').map((entry) => entry.trim())
  const invalid = entries.findIndex((entry) => !/^(?:\d+|(?:GPU|MIG)-.+)$/.test(entry))
  return invalid < 0 ? entries : entries.slice(0, invalid)
}

type GpuName = Pick<GpuReading, 'index' | 'uuid'>

const isNamedBy = ({ index, uuid }: GpuName, entry: string): boolean =>
  /^\d/.test(entry) ? Number(entry) === index : uuid.startsWith(entry)

/**
 * Whether a process with this CUDA_VISIBLE_DEVICES may use a GPU. True where that is unknown: the query does
 * not tell which GPU holds a MIG instance.
 */
export const isVisible = (gpu: GpuName, visible: string | undefined): boolean =>
  visible === undefined ||
  entriesOf(visible).some(
    (entry) =>
      isNamedBy(gpu, entry) || entry.startsWith('MIG-') || (entry.startsWith('GPU-') && gpu.uuid === ''),
  )

/** Whether a GPU is the one that CUDA numbers `device` in such a process. */
export function isDevice(gpu: GpuName, visible: string | undefined, device: number): boolean {
  const entry = visible === undefined ? `${device}` : entriesOf(visible)[device]
  return entry !== undefined && isNamedBy(gpu, entry)
}

/** A UUID decides where both sides know it: a device cgroup gives every task its own GPU 0. */
export const isUsedBy = (
  gpu: GpuName,
  { uuid, visible, device }: { uuid?: string; visible: string | undefined; device: number },
): boolean =>
  uuid !== undefined && gpu.uuid.startsWith('GPU-') ? gpu.uuid === uuid : isDevice(gpu, visible, device)
