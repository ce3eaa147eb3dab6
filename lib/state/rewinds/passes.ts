/**
 * Splits what a process logs into passes. Pure.
 *
 * A new pass begins when the process goes back: it calls `resume()` with an earlier step, or logs a metric at
 * a lower step than before. The ranks of a launch go back together, so the number of a pass identifies an
 * in-process rollback on every rank without comparing clocks, also on ranks that do not call `resume()`.
 */
import { Kind } from '../../record/index.ts'
import { parseState } from '../../record/run-state.ts'
import { scaleOf } from './legacy-axes.ts'
import { PASSES_MAX } from '../limits.ts'
import {
  Presence,
  type Launch,
  type Member,
  type Shape,
  type Turn,
  type Call,
  type Stretch,
} from '../model.ts'
import { jsonOf } from '../payload.ts'
import { StepSet } from '../steps.ts'
import type { Batch } from '../types.ts'

type Group = Batch['groups'][number]
export type ShapedGroup = [shape: Shape, group: Group]

/** What a batch has changed, besides steps. */
export interface Changes {
  calls: Call[]
  /** New stretches that do not merely repeat one of another rank. */
  stretches: number
}

/** The pass of a record. */
export function passOf({ turns }: Member, seq: number): number {
  let [low, high] = [0, turns.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (turns[middle]!.seq <= seq) low = middle + 1
    else high = middle
  }
  return low
}

/** Takes the records with a seq ≥ `from` of a process that has a launch. */
export function follow(member: Member, batch: Batch, groups: readonly ShapedGroup[], from: number): Changes {
  const changes: Changes = { calls: [], stretches: 0 }
  const calls =
    member.launch!.kind === 'legacy'
      ? []
      : batch.payloads.filter(({ kind, seq }) => kind === Kind.resume && seq >= from)
  if (calls.length === 0 && groups.every((one) => ascends(member, one, from))) {
    followAscending(member, groups, changes)
    return changes
  }
  const inOrder = calls.map(({ seq, time, body }) => ({
    seq,
    take: () => called(member, seq, time, jsonOf(body), changes),
  }))
  for (const [shape, { count, seqs, steps, times }] of groups) {
    for (let i = 0; i < count; i++) {
      const seq = seqs[i]!
      if (seq >= from)
        inOrder.push({ seq, take: () => logged(member, shape, seq, times[i]!, steps[i]!, changes) })
    }
  }
  for (const { take } of inOrder.sort((a, b) => a.seq - b.seq)) take()
  return changes
}

function ascends(member: Member, [shape, { count, seqs, steps }]: ShapedGroup, from: number): boolean {
  if (seqs[0]! < from) return false
  let last = member.stretches.get(shape)?.last ?? -1
  for (let i = 0; i < count; i++) {
    if (steps[i]! < last) return false
    last = steps[i]!
  }
  return true
}

/** The usual batch, which needs no sorting by seq. */
function followAscending(member: Member, groups: readonly ShapedGroup[], changes: Changes): void {
  let lead: Group | undefined
  let ownLead: Group | undefined
  for (const [shape, group] of groups) {
    if (lastOf(group) > lastOf(lead)) lead = group
    if (!shape.isAutomatic && lastOf(group) > lastOf(ownLead)) ownLead = group
  }
  for (const [shape, { count, seqs, steps }] of groups) {
    const stretch = stretchOf(member, shape, steps[0]!, seqs[0]!, changes)
    for (let i = 0; i < count; i++) extend(stretch, shape, steps[i]!, changes)
    const seq = seqs[count - 1]!
    reached(member, shape, stretch.last, Math.max(member.highest, stepAt(lead, seq)))
    stretch.isBehind = Math.max(member.highestOwn, stepAt(ownLead, seq)) > stretch.last + 1
  }
  member.highest = Math.max(member.highest, lastOf(lead))
  member.highestOwn = Math.max(member.highestOwn, lastOf(ownLead))
}

const lastOf = (group: Group | undefined): number => group?.steps[group.count - 1] ?? -1

/** The step of the group's last record up to `seq`; -1 if there is none. */
function stepAt(group: Group | undefined, seq: number): number {
  let at = (group?.count ?? 0) - 1
  while (at >= 0 && group!.seqs[at]! > seq) at--
  return at < 0 ? -1 : group!.steps[at]!
}

function logged(
  member: Member,
  shape: Shape,
  seq: number,
  time: number,
  step: number,
  changes: Changes,
): void {
  const isBack = step < (member.stretches.get(shape)?.last ?? -1)
  if (isBack && member.turns.length < PASSES_MAX && member.launch!.kind !== 'legacy') {
    turn(member, { seq, time: time + member.clock.offset, step: null })
  }
  const stretch = stretchOf(member, shape, step, seq, changes)
  extend(stretch, shape, step, changes)
  stretch.isBehind = member.highestOwn > step + 1
  if (!shape.isAutomatic) member.highestOwn = Math.max(member.highestOwn, step)
  member.highest = Math.max(member.highest, step)
  reached(member, shape, step, member.highest)
}

function called(
  member: Member,
  seq: number,
  at: number,
  { step, metrics, rule, state: text }: Record<string, unknown>,
  changes: Changes,
): void {
  const time = at + member.clock.offset
  const state = parseState(text)
  if (state !== null) {
    const call = { seq, time, step: state.step ?? 0 }
    if (member.highest >= 0) turn(member, call)
    changes.calls.push({ ...call, metrics: null, pass: member.turns.length, rule: 'state', states: [state] })
  } else if (typeof step === 'number') {
    if (member.highest > step) turn(member, { seq, time, step })
    const globs = Array.isArray(metrics) ? metrics.map(String) : null
    const how = rule === undefined ? 'legacy' : globs === null && step > 0 ? 'bare' : 'explicit'
    changes.calls.push({ seq, step, metrics: globs, pass: member.turns.length, time, rule: how, states: [] })
  }
}

function turn(member: Member, next: Turn): void {
  member.turns.push(next)
  member.stretches.clear()
  member.highest = member.highestOwn = -1
}

function stretchOf(member: Member, shape: Shape, first: number, firstSeq: number, changes: Changes): Stretch {
  const known = member.stretches.get(shape)
  if (known !== undefined) return known
  const pass = member.turns.length
  const stretch = {
    member,
    pass,
    steps: new StepSet(),
    first,
    firstSeq,
    isBehind: false,
    firstPositive: Infinity,
    last: first,
  }
  member.stretches.set(shape, stretch)
  const presence = presenceOf(shape, member.launch!)
  presence.ranks.add(member.rank!)
  if (presence.stretches.push(stretch) === 1) changes.stretches++
  return stretch
}

function extend(stretch: Stretch, shape: Shape, step: number, changes: Changes): void {
  stretch.steps.add(step)
  stretch.last = step
  if (stretch.firstPositive < Infinity || step === 0) return
  stretch.firstPositive = step
  const presence = presenceOf(shape, stretch.member.launch!)
  if (presence.latest?.pass !== stretch.pass || presence.latest.firstPositive !== step) changes.stretches++
  presence.latest = stretch
}

/** Moves what a launch logged in a shape to another one. Returns its lowest step; Infinity if it has none. */
export function movePresence(shape: Shape, from: Launch, to: Launch): number {
  const moved = shape.launches.get(from)
  if (moved === undefined) return Infinity
  shape.launches.delete(from)
  const presence = presenceOf(shape, to)
  for (const rank of moved.ranks) presence.ranks.add(rank)
  presence.details = presence.stretches.concat(moved.stretches)
  if (moved.top > presence.top) Object.assign(presence, { top: moved.top, scale: moved.scale })
  return moved.stretches.reduce((lowest, { first }) => Math.min(lowest, first), Infinity)
}

function presenceOf({ launches }: Shape, launch: Launch): Presence {
  const known = launches.get(launch)
  const presence = known ?? new Presence()
  launches.set(launch, presence)
  return presence
}

function reached({ launch }: Member, shape: Shape, step: number, highest: number): void {
  const presence = shape.launches.get(launch!)!
  if (step < presence.top) return
  presence.scale = Math.max(step === presence.top ? presence.scale : 1, scaleOf(step, highest))
  presence.top = step
}
