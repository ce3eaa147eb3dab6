/** Describes how the GPU of a slow rank differs from those of its peers. Pure. */
import type { GpuHealth } from '../../record/diagnosis.ts'
import type { ObservedProcess } from '../types.ts'
import { lowerMedian } from './compare.ts'
import { CLOCK_SHARE_MAX } from './limits.ts'

export const GPU_NOTE = ' Unlike the others, its GPU'

const errorsText = (count: number, kind: string): string =>
  `has ${count} ${kind} ECC error${count === 1 ? '' : 's'}`

function healthOf({ latest }: ObservedProcess): GpuHealth[] {
  const record = latest.get('gpu')?.record
  return Array.isArray(record?.['throttles']) ? [record as unknown as GpuHealth] : []
}

/** A sentence to append to its finding. Empty if nothing differs, or nothing is known. */
export function gpuNote(slow: ObservedProcess, stage: readonly ObservedProcess[]): string {
  const [own] = healthOf(slow)
  const others = stage.filter((one) => one !== slow).flatMap(healthOf)
  if (own === undefined || others.length === 0) return ''
  const usual = (name: 'smMHz' | 'eccCorrected' | 'eccUncorrected'): number =>
    lowerMedian(others.flatMap((one) => one[name] ?? []))
  const { smMHz = NaN, eccCorrected = NaN, eccUncorrected = NaN } = own
  const reasons = own.throttles.filter(
    (reason) => 2 * others.filter(({ throttles }) => throttles.includes(reason)).length < others.length,
  )
  const facts = [
    smMHz < CLOCK_SHARE_MAX * usual('smMHz') && `runs at ${smMHz} MHz instead of ${usual('smMHz')} MHz`,
    reasons.length > 0 && `is throttled (${reasons.join(', ')})`,
    eccUncorrected > usual('eccUncorrected') && errorsText(eccUncorrected, 'uncorrected'),
    eccCorrected > usual('eccCorrected') && errorsText(eccCorrected, 'corrected'),
  ].filter((fact) => fact !== false)
  return facts.length === 0 ? '' : `${GPU_NOTE} ${own.index} ${facts.join(' and ')}.`
}
