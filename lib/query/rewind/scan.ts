/** Reads what a rewind applies to from the ledger. Each reading yields after every batch. */
import { valueAt } from '../../base/assert.ts'
import { entriesWith, payloadTopic } from '../../derived/positions.ts'
import type { Entry } from '../../ledger/index.ts'
import { countsOf, isOfStep, Kind, type Asset } from '../../record/index.ts'
import { parseState, type RunState } from '../../record/run-state.ts'
import type { State } from '../../state/index.ts'
import { isAccepted } from '../../state/membership/members.ts'
import { shapedGroups, shapeOf } from '../../state/shaped-groups.ts'
import { launchOf, rankOf } from '../../state/model.ts'
import type { CallShape, Family, Member, Presence, Shape, Stretch } from '../../state/model.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import { jsonOf } from '../../state/payload.ts'
import { assetOf } from '../../state/metadata/run-metadata.ts'
import type { BatchOutline, BatchPayload } from '../../wire/batch-decode.ts'
import { outlined } from '../reading.ts'
import { shapesOf, type Moment, type Named, type Scope } from './core-scope.ts'

/** Calls `take` for the batches of the processes whose values are in the rows. */
export function* batchesIn(
  { state, pos }: Scope,
  entries: Iterable<Entry>,
  isWanted: (member: Member) => boolean,
  take: (member: Member, batch: BatchOutline) => void,
): Generator<void> {
  for (const entry of entries) {
    if (entry.pos > pos) return
    yield
    if (entry.type !== 'batch') continue
    const member = state.roster.get(entry.instance)
    if (member === undefined || member.launch === null || !isAccepted(member) || !isWanted(member)) continue
    const batch = outlined(entry.data)
    if (batch !== null) take(member, batch)
  }
}

type Take = (shape: Shape, member: Member, pass: number, seq: number, step: number, time: number) => void

/** Calls `take` for each record of these shapes that the rewind applies to. */
export function* readRecords(
  scope: Scope,
  from: number,
  shapes: ReadonlySet<Shape>,
  take: Take,
): Generator<void> {
  if (shapes.size === 0 || from > scope.pos) return
  yield* batchesIn(
    scope,
    scope.ledger.entries(from),
    (member) => scope.reaches(member, 0),
    (member, batch) => {
      for (const [shape, group] of shapedGroups(member, batch, batch.groups)) {
        if (!shapes.has(shape)) continue
        for (let i = 0; i < group.count; i++) {
          const [seq, time] = [valueAt(group.seqs, i), valueAt(group.times, i) + member.clock.offset]
          const pass = passOf(member, seq)
          if (scope.reaches(member, pass)) take(shape, member, pass, seq, valueAt(group.steps, i), time)
        }
      }
    },
  )
}

/** For each stretch that is read, the last step that belongs before the moment; Infinity if all do. */
export function* limitsAt(
  scope: Scope,
  moment: Moment,
  families: readonly Family[],
): Generator<void, Map<Stretch, number>> {
  const indexes = new Map<Presence | undefined, Map<string, Stretch>>()
  const seen = new Map<Stretch, { after: number; before: number }>()
  yield* readRecords(scope, moment.from, shapesOf(families), (shape, member, pass, seq, step, time) => {
    const presence = shape.launches.get(launchOf(member))
    const index =
      indexes.get(presence) ??
      new Map(presence?.unpack().map((one) => [`${one.member.index}:${one.pass}`, one]))
    indexes.set(presence, index)
    const stretch = index.get(`${member.index}:${pass}`)
    if (stretch === undefined) return
    // Its first step may have been logged before the entries that are read, and again since.
    const one = seen.get(stretch) ?? { after: Infinity, before: stretch.firstSeq < seq ? stretch.first : -1 }
    seen.set(stretch, one)
    if (moment.isAfter(member, pass, seq, time, stretch)) one.after = Math.min(one.after, step)
    else one.before = Math.max(one.before, step)
  })
  return new Map([...seen].map(([stretch, { after, before }]) => [stretch, Math.max(after - 1, before)]))
}

/** A `log()` call of the script. `time` is by the aggregator's clock. */
export interface Logged {
  is: 'values'
  seq: number
  time: number
  step: number
  shape: CallShape
}

export type Event =
  | Logged
  | { is: 'update'; seq: number; time: number }
  | { is: 'save' | 'load'; seq: number; time: number; state: RunState | null; awaitsUpdate: boolean }

/** The script's calls in a batch, in order. `resume()` counts as a load without a state. */
export function eventsOf(member: Member, batch: BatchOutline): Event[] {
  const { offset } = member.clock
  const events: Event[] = []
  for (const payload of batch.payloads) {
    const { kind, seq } = payload
    if (kind !== Kind.facts && kind !== Kind.resume && kind !== Kind.checkpoint) continue
    const [{ state, awaits, isTraining }, time] = [jsonOf(payload.body), payload.time + offset]
    const is = kind === Kind.resume ? 'load' : 'save'
    if (kind !== Kind.facts)
      events.push({ is, seq, time, state: parseState(state), awaitsUpdate: awaits === 'update' })
    else if (isTraining === true) events.push({ is: 'update', seq, time })
  }
  for (const group of batch.groups) {
    const shape = shapeOf(member, batch, group)
    for (let i = 0; shape?.isAutomatic === false && i < group.count; i++) {
      const [seq, step] = [valueAt(group.seqs, i), valueAt(group.steps, i)]
      events.push({ is: 'values', seq, time: valueAt(group.times, i) + offset, step, shape })
    }
  }
  return events.sort((a, b) => a.seq - b.seq)
}

/** A histogram, confusion matrix or media file of a step. */
export interface Stepped {
  name: string
  step: number
  asset?: Asset
}

/** Null for any other record. */
export function steppedOf(
  { runMetadata }: State,
  member: Member,
  { kind, body }: BatchPayload,
): Stepped | null {
  if (kind === Kind.counts) return runMetadata.named(countsOf(jsonOf(body)), rankOf(member))
  const asset = kind === Kind.asset ? assetOf(jsonOf(body)) : null
  return asset?.step != null && isOfStep(asset) ? { name: asset.name, step: asset.step, asset } : null
}

/** The histograms and media that the rewind applies to. */
export function* readNamed(scope: Scope, from: number): Generator<void, Named[]> {
  const all: Named[] = []
  if (!scope.state.runMetadata.hasStepped || from > scope.pos) return all
  const entries = entriesWith(scope.ledger, [payloadTopic(Kind.counts), payloadTopic(Kind.asset)], from)
  yield* batchesIn(
    scope,
    entries,
    (member) => scope.reaches(member, 0, 0),
    (member, { payloads }) => {
      for (const payload of payloads) {
        const [item, { seq, time }] = [steppedOf(scope.state, member, payload), payload]
        if (item === null || !scope.reaches(member, passOf(member, seq), seq)) continue
        all.push({ name: item.name, step: item.step, member, seq, time: time + member.clock.offset })
      }
    },
  )
  return all
}
