/**
 * Splits what a process logs into passes. Pure.
 *
 * A new pass begins when the process goes back: it calls `resume()` with an earlier step, or logs a metric at
 * a lower step than before. The ranks of a launch go back together, so the number of a pass identifies an
 * in-process rollback on every rank without comparing clocks, also on ranks that do not call `resume()`.
 */
import { Kind } from '../record/index.ts'
import { scaleOf } from './axes.ts'
import { PASSES_MAX } from './limits.ts'
import type { Launch, Member, Shape, Turn, Call, Stretch, Presence } from './model.ts'
import { jsonOf } from './payload.ts'
import { StepSet } from './steps.ts'
import type { Batch } from './types.ts'

export type ShapedGroup = [shape: Shape, group: Batch['groups'][number]]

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
  let lead = groups[0]?.[1]
  for (const [, group] of groups)
    if (group.steps[group.count - 1]! > lead!.steps[lead!.count - 1]!) lead = group
  if (lead === undefined) return
  for (const [shape, { count, seqs, steps }] of groups) {
    const stretch = stretchOf(member, shape, steps[0]!, changes)
    for (let i = 0; i < count; i++) extend(stretch, shape, steps[i]!, changes)
    let before = lead.count - 1
    while (before >= 0 && lead.seqs[before]! > seqs[count - 1]!) before--
    reached(member, shape, stretch.last, Math.max(member.highest, before < 0 ? -1 : lead.steps[before]!))
  }
  member.highest = Math.max(member.highest, lead.steps[lead.count - 1]!)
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
  extend(stretchOf(member, shape, step, changes), shape, step, changes)
  member.highest = Math.max(member.highest, step)
  reached(member, shape, step, member.highest)
}

function called(
  member: Member,
  seq: number,
  at: number,
  { step, metrics }: Record<string, unknown>,
  changes: Changes,
): void {
  if (typeof step !== 'number') return
  const time = at + member.clock.offset
  if (member.highest > step) turn(member, { seq, time, step })
  const globs = Array.isArray(metrics) ? metrics.map(String) : null
  changes.calls.push({ seq, step, metrics: globs, pass: member.turns.length, time })
}

function turn(member: Member, next: Turn): void {
  member.turns.push(next)
  member.stretches.clear()
  member.highest = -1
}

function stretchOf(member: Member, shape: Shape, first: number, changes: Changes): Stretch {
  const known = member.stretches.get(shape)
  if (known !== undefined) return known
  const pass = member.turns.length
  const stretch = { member, pass, steps: new StepSet(), first, firstPositive: Infinity, last: first }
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
  presence.stretches = presence.stretches.concat(moved.stretches)
  if (moved.top > presence.top) Object.assign(presence, { top: moved.top, scale: moved.scale })
  return moved.stretches.reduce((lowest, { first }) => Math.min(lowest, first), Infinity)
}

function presenceOf({ launches }: Shape, launch: Launch): Presence {
  const known = launches.get(launch)
  const presence = known ?? { ranks: new Set(), stretches: [], latest: null, top: -1, scale: 1 }
  launches.set(launch, presence)
  return presence
}

function reached({ launch }: Member, shape: Shape, step: number, highest: number): void {
  const presence = shape.launches.get(launch!)!
  if (step < presence.top) return
  presence.scale = Math.max(step === presence.top ? presence.scale : 1, scaleOf(step, highest))
  presence.top = step
}
