/** The asset records of a run, with the state that tells which of them restarts and rewinds have left. */
import { entriesWith, payloadTopic } from '../../derived/positions.ts'
import type { Entry, Ledger } from '../../ledger/index.ts'
import { isOfStep, Kind, type Asset } from '../../record/index.ts'
import { redactDocument } from '../../record/redaction.ts'
import type { State } from '../../state/index.ts'
import { precedes } from '../../state/membership/launches.ts'
import { comparePrecedence } from '../../state/membership/roles.ts'
import { assetOf } from '../../state/metadata/run-metadata.ts'
import { rankOf, type Launch } from '../../state/model.ts'
import { jsonOf } from '../../state/payload.ts'
import { selectNamed, type Source } from '../../state/rows/surviving.ts'
import type { Batch } from '../../state/types.ts'
import { outlined } from '../reading.ts'
import { restoreReadState } from '../restore.ts'

export interface AssetLog extends Source {
  asset: Asset
}

export class SurvivingAssets {
  #state: State | null = null
  /** By `Member.index`: records up to this sequence number have been read. */
  readonly #lastSeqs = new Map<number, number>()

  /** A rewind supersedes files without a new asset record. */
  get hasRewinds(): boolean {
    return (this.#state?.timeline.rewinds.size ?? 0) > 0
  }

  /** Yields the records of each entry. A later call continues where the ledger has grown. */
  *read(ledger: Ledger): Generator<AssetLog[], void> {
    if (this.#state === null) {
      const restored = (this.#state = restoreReadState(ledger, {}, false))
      for (const entry of restored.pos === 0 ? [] : entriesWith(ledger, [payloadTopic(Kind.asset)])) {
        if (entry.pos > restored.pos) break
        yield entry.type === 'batch' ? this.#take(entry, outlined(entry.data)) : []
      }
    }
    const state = this.#state
    for (const entry of ledger.entries(state.pos + 1)) {
      const batch = entry.type === 'batch' ? outlined(entry.data) : null
      state.apply(entry, batch ?? undefined)
      yield entry.type === 'batch' ? this.#take(entry, batch) : []
    }
  }

  #take(entry: Entry & { type: 'batch' }, batch: Batch | null): AssetLog[] {
    const member = this.#state?.roster.get(entry.instance)
    if (member === undefined || member.rank === null) return []
    const logs: AssetLog[] = []
    for (const { seq, kind, body } of batch?.payloads ?? []) {
      if (kind !== Kind.asset || seq <= (this.#lastSeqs.get(member.index) ?? -1)) continue
      this.#lastSeqs.set(member.index, seq)
      // Ledgers of earlier versions were not redacted.
      const asset = redactDocument(assetOf(jsonOf(body)))
      if (asset !== null) logs.push({ member, seq, asset })
    }
    return logs
  }

  /** Of the records of one name, those that no restart or rewind has superseded. */
  surviving<One extends AssetLog>(logs: readonly One[]): One[] {
    const timeline = this.#state?.timeline
    if (timeline === undefined) return []
    const isDoubtful = ({ asset, member: { launch } }: One): boolean =>
      isOfStep(asset) && launch !== null && timeline.hasChoices(launch)
    const byStep = Map.groupBy(logs.filter(isDoubtful), ({ asset }) => asset.step ?? 0)
    const kept = new Set(
      [...byStep].flatMap(([step, all]) => selectNamed(timeline, all[0]?.asset.name ?? '', step, all)),
    )
    return logs.filter((one) => !isDoubtful(one) || kept.has(one))
  }
}

/** The last record of each rank in the latest launch of its role, in rank order. */
export function lastOfEachRank<One extends Source>(logs: readonly One[]): One[] {
  const latest = new Map<string, Launch>()
  for (const { launch } of logs.map(({ member }) => member)) {
    if (launch === null || launch.kind === 'pool') continue
    const known = latest.get(launch.role)
    if (known === undefined || precedes(known, launch)) latest.set(launch.role, launch)
  }
  const current = logs.filter(
    ({ member: { launch } }) => launch === null || !precedes(launch, latest.get(launch.role) ?? launch),
  )
  return [...new Map(current.map((one) => [rankOf(one.member), one]))]
    .toSorted(([a], [b]) => (a.role === b.role ? a.rank - b.rank : comparePrecedence(a.role, b.role)))
    .map(([, one]) => one)
}
