/**
 * The compact form of an observation, which omits the identity and the counter names. Pure.
 *
 * An agent uses it only after the aggregator has echoed the `revision` of a full observation, so a lost
 * heartbeat or reply only delays the switch.
 */
import type { Observation, ProbeIdentity } from '../record/diagnosis.ts'

export type CompactObservation = [
  id: string,
  revision: number,
  /** In the order of `counters` in the full observation. */
  counters: number[],
  /** In the order of OS_FIELDS; null for an absent one. */
  os: [state: string | null, ...(number | null)[]],
  records: Observation['records'],
]

export type FullObservation = Observation & {
  /** Changes with the identity and the counter names. */
  revision: number
}

export type WireObservation = FullObservation | CompactObservation

/** What a compact observation omits. */
interface Description {
  revision: number
  identity: ProbeIdentity
  counterNames: readonly string[]
}

const OS_FIELDS = ['state', 'rssBytes', 'cpuMs', 'mainCpuMs', 'runDelayMs', 'ioBytes'] as const
const OS_FIELD_SET: ReadonlySet<string> = new Set(OS_FIELDS)

/** Chooses the form for the observations of one process. */
export class ObservationEncoder {
  #description: Description | null = null
  /** The revision that the aggregator holds. */
  #confirmed: number | undefined

  /** @param observation Its `identity` must be replaced, not modified, when it changes. */
  encode(observation: Observation): WireObservation {
    const { identity, alive, withdrawn, counters, os, records } = observation
    const { revision } = this.#describe(identity, Object.keys(counters))
    // The end of a process is sent in full, because the run may end before a reply could ask for it again.
    const isRoutine = alive && withdrawn !== true && Object.keys(os).every((name) => OS_FIELD_SET.has(name))
    if (revision !== this.#confirmed || !isRoutine) return { ...observation, revision }
    const facts = OS_FIELDS.map((name) => os[name] ?? null) as CompactObservation[3]
    return [identity.id, revision, Object.values(counters), facts, records]
  }

  /**
   * @param revision That of the aggregator's reply.
   * @returns False if the aggregator has forgotten the process, and so has dropped its latest records.
   */
  confirm(revision: number | undefined): boolean {
    const isForgotten = revision === undefined && this.#confirmed !== undefined
    this.#confirmed = revision
    return !isForgotten
  }

  /** The next observation may reach another aggregator. */
  reset(): void {
    this.#confirmed = undefined
  }

  #describe(identity: ProbeIdentity, counterNames: readonly string[]): Description {
    const last = this.#description
    const isSame =
      last?.identity === identity &&
      last.counterNames.length === counterNames.length &&
      last.counterNames.every((name, i) => name === counterNames[i])
    if (isSame) return last
    return (this.#description = { revision: (last?.revision ?? 0) + 1, identity, counterNames })
  }
}

/** Expands the compact observations that follow a full one. */
export class ObservationDecoder {
  readonly revision: number
  readonly #identity: ProbeIdentity
  #counters: Observation['counters']
  /** Null until it is needed: while replies are late, every heartbeat has a full observation. */
  #counterNames: readonly string[] | null = null
  #os: Record<string, string | number> = {}

  constructor(revision: number, { identity, counters }: Observation) {
    this.revision = revision
    this.#identity = identity
    this.#counters = counters
  }

  /**
   * Null if `compact` follows another full observation. The next call overwrites `counters` and `os`:
   * new ones for each rank and heartbeat would live long enough to cause full garbage collections.
   */
  decode([, revision, values, facts, records]: CompactObservation): Observation | null {
    if (this.#counterNames === null) {
      this.#counterNames = Object.keys(this.#counters)
      // A copy, because V8 keeps the decoded map as a hash table, which is slow to read and to update.
      this.#counters = Object.fromEntries(Object.entries(this.#counters))
    }
    const [names, counters] = [this.#counterNames, this.#counters]
    if (revision !== this.revision || values.length !== names.length) return null
    for (let i = 0; i < names.length; i++) counters[names[i]!] = values[i]!
    const hasSameFacts = OS_FIELDS.every((name, i) => (facts[i] == null) === (this.#os[name] === undefined))
    if (!hasSameFacts) this.#os = {}
    for (let i = 0; i < OS_FIELDS.length; i++) if (facts[i] != null) this.#os[OS_FIELDS[i]!] = facts[i]!
    return { identity: this.#identity, alive: true, counters, os: this.#os, records }
  }
}

export const isWhole = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0
const isFact = (fact: unknown, i: number): boolean =>
  fact === null || (i === 0 ? typeof fact === 'string' : Number.isFinite(fact))
const isRecord = (record: unknown): boolean =>
  Array.isArray(record) && isWhole(record[0]) && typeof record[1] === 'string'
const isListOf = (list: unknown, isItem: (item: unknown, i: number) => boolean): boolean =>
  Array.isArray(list) && list.every(isItem)

/** Written out, because a schema would allocate for each of some 40 values per rank and heartbeat. */
export function isCompactObservation(value: unknown): value is CompactObservation {
  return (
    Array.isArray(value) &&
    typeof value[0] === 'string' &&
    isWhole(value[1]) &&
    isListOf(value[2], Number.isFinite) &&
    isListOf(value[3], isFact) &&
    isListOf(value[4], isRecord)
  )
}
