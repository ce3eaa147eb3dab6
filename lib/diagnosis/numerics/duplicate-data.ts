/** Finds data-parallel ranks that train on the same batches. */
import { ranksText } from '../../record/rank-text.ts'
import type { Detector, DetectorInput, FindingDraft, Launch, ObservedProcess, Verdict } from '../types.ts'
import { DISTINCT_BATCHES_MIN, EVIDENCE_WAIT_MS, GRADIENT_TOLERANCE } from './limits.ts'
import { groupOf, modelPartOf, numberOf, partition, ranksOf, roleField } from './peers.ts'

/** The first steps of one rank. */
interface Reader {
  rank: number
  at: number
  /** Equal for data-parallel peers. Null if it has none that are known. */
  peers: string | null
  /** One checksum per step. */
  batches: (number | null)[]
  /** The sum of a gradient before averaging, per step. */
  localSums: (number | null)[]
  /** The state of its random number generator, if steps draw from it and the model gets whole batches. */
  random: number | null
}

const numbersOf = (value: unknown): (number | null)[] => (Array.isArray(value) ? value.map(numberOf) : [])

function readerOf(process: ObservedProcess): Reader[] {
  const latest = process.latest.get('batches')
  if (latest === undefined) return []
  const { record, at } = latest
  const [group, gradients] = [groupOf(record['group']), numberOf(record['gradients'])]
  const averaging = group !== null ? `group ${group.id}` : gradients || null
  const peers = averaging === null ? null : `${modelPartOf(process)} ${averaging}`
  const [batches, localSums] = [numbersOf(record['batches']), numbersOf(record['localSums'])]
  return [{ rank: process.rank, at, peers, batches, localSums, random: numberOf(record['random']) }]
}

const hasVariedBatches = ({ batches }: Reader): boolean =>
  new Set(batches.filter((batch) => batch !== null)).size >= DISTINCT_BATCHES_MIN

/** Ranks may load the same batch and each take a slice of it. Then their gradients differ. */
function mayHaveSameInput(a: Reader, b: Reader): boolean {
  // With dropout and a seed per rank, gradients differ in any case.
  if (a.random !== null && b.random !== null && a.random !== b.random) return true
  const pairs = a.localSums.flatMap((sum, i) => {
    const other = b.localSums[i] ?? null
    return sum === null || other === null ? [] : { sum, other }
  })
  // Zeros prove nothing: in GRPO, ranks share a prompt, and have no gradient until a completion is rewarded.
  const equal = pairs.filter(({ sum, other }) => Math.abs(sum - other) < GRADIENT_TOLERANCE * Math.abs(sum))
  return 2 * equal.length >= pairs.length
}

/** Null if no ranks share their batches, or while the records of other ranks may still arrive. */
export function duplicatesOf(launch: Launch, now: number, final: boolean): FindingDraft | null {
  const readers = launch.processes.flatMap(readerOf)
  const isRecent = readers.some(({ at }) => now - at < EVIDENCE_WAIT_MS)
  if (readers.length < launch.worldSize && isRecent && !final) return null
  const sets = partition(readers.filter(hasVariedBatches), ({ peers, batches }) =>
    peers === null ? null : `${peers} ${batches.join()}`,
  )
    .map((set) => set.filter((one) => mayHaveSameInput(set[0]!, one)))
    .filter(({ length }) => length > 1)
  const [first] = sets
  if (first === undefined) return null
  const more = sets.length > 1 ? ` (one of ${sets.length} such sets of ranks)` : ''
  const where = `${ranksText(ranksOf(first))}${more}`
  return {
    id: `duplicate_data:${launch.id}`,
    kind: 'duplicate_data',
    level: 'warning',
    ranks: ranksOf(sets.flat()),
    ...roleField(launch.role),
    step: null,
    message:
      `The first ${first[0]!.batches.length} steps had the same batches on ${where}. ` +
      'Give each rank its own shard, for example with DistributedSampler.',
  }
}

export class DuplicateDataDetector implements Detector {
  readonly name = 'duplicate_data'
  /** Launches whose ranks have all reported. Each reports once. */
  readonly #judged = new Set<string>()

  check({ launches, now, final }: DetectorInput): Verdict {
    const findings: FindingDraft[] = []
    for (const id of this.#judged) if (!launches.some((launch) => launch.id === id)) this.#judged.delete(id)
    for (const launch of launches) {
      if (this.#judged.has(launch.id)) continue
      const finding = duplicatesOf(launch, now, final)
      if (finding !== null) findings.push(finding)
      const reported = launch.processes.filter(({ latest }) => latest.has('batches'))
      if (reported.length === launch.worldSize) this.#judged.add(launch.id)
    }
    return { findings }
  }
}
