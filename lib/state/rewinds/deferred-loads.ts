/**
 * Loaded states that rewind nothing until training continues, because a script may load its best checkpoint
 * only to evaluate it (docs/contributing/merging.md#when-a-state-applies). Pure.
 */
import { valueAt } from '../../base/assert.ts'
import { Kind } from '../../record/index.ts'
import type { Metrics } from '../metrics.ts'
import { launchOf, type Call, type Member, type Shape, type Stretch } from '../model.ts'
import { jsonOf } from '../payload.ts'
import type { Batch } from '../types.ts'
import { passOf } from './passes.ts'
import type { ShapedGroup } from '../shaped-groups.ts'
import { sight, sightGroup, type Sightings } from './retraining.ts'

/** The waiting loads with which the ranks of a launch begin one pass. */
export interface DeferredLoads {
  /** The process whose load arrived first, and that load. A `retraining` note names it. */
  member: Member
  first: Call
  /** The loads of each process, in order. */
  calls: Map<Member, Call[]>
  /** Of those processes, and of the ranks that have loaded nothing. */
  sightings: [own: Sightings, others: Sightings]
  /** The sightings at the last `state_dict()` call that has followed. */
  saved: Sightings[]
  /** From the `retraining` note. Null until there is one. */
  needed: string[] | null
}

/** The records of a batch with `from <= seq < to`. */
export interface Records {
  batch: Batch
  groups: readonly ShapedGroup[]
  from: number
  to: number
}

const namesOf = ({ metrics }: Shape): string[] => metrics.map(({ name }) => name)

/** By the aggregator's clock. */
export const beganAt = ({ member, pass }: Stretch): number =>
  member.turns[pass - 1]?.time ?? member.unpack().firstLoggedAt + member.clock.offset

/** The values of other ranks may have arrived before the first load. */
export function newLoads(member: Member, first: Call, { shapes }: Metrics): DeferredLoads {
  const sightings: Sightings = new Map()
  const isAfterLoad = (one: Stretch): boolean =>
    one.member !== member && one.pass === first.pass && beganAt(one) > first.time
  for (const shape of first.awaits === 'value' ? shapes : []) {
    const stretch = shape.launches.get(launchOf(member))?.unpack().find(isAfterLoad)
    if (stretch === undefined) continue
    const second = Math.min(stretch.steps.ceiling(stretch.first + 1), stretch.steps.top)
    for (const step of [stretch.first, second]) sight(sightings, namesOf(shape), step, beganAt(stretch))
  }
  return { member, first, calls: new Map(), sightings: [new Map(), sightings], saved: [], needed: null }
}

export const hasUpdate = ({ batch, from, to }: Omit<Records, 'groups'>): boolean =>
  batch.payloads.some(
    ({ kind, seq, body }) =>
      kind === Kind.facts && from <= seq && seq < to && jsonOf(body)['isTraining'] === true,
  )

/** Takes what a process has logged after the loads. */
export function sightRecords(loads: DeferredLoads, member: Member, records: Records): void {
  const { batch, from, to } = records
  const save = batch.payloads.findLast(({ kind, seq }) => kind === Kind.checkpoint && from <= seq && seq < to)
  if (save !== undefined) {
    sightValues(loads, member, { ...records, to: save.seq })
    loads.saved = structuredClone(loads.sightings)
  }
  sightValues(loads, member, { ...records, from: save?.seq ?? from })
}

function sightValues(loads: DeferredLoads, member: Member, { groups, from, to }: Records): void {
  const { calls, first, sightings } = loads
  // A rank that has loaded nothing may still be training towards the load.
  const isAfterLoad = (seq: number, time: number): boolean =>
    calls.has(member) || (passOf(member, seq) === first.pass && time + member.clock.offset > first.time)
  for (const [shape, group] of groups) {
    sightGroup(sightings[calls.has(member) ? 0 : 1], namesOf(shape), group, (i) => {
      const seq = valueAt(group.seqs, i)
      return from <= seq && seq < to && isAfterLoad(seq, valueAt(group.times, i))
    })
  }
}
