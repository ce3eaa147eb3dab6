/**
 * Splits what a process logs into passes. Pure.
 *
 * A new pass begins when the process goes back: it calls `resume()` with an earlier step, or logs a metric at
 * a lower step than before. The ranks of a launch go back together, so the number of a pass identifies an
 * in-process rollback on every rank without comparing clocks, also on ranks that do not call `resume()`.
 */
import { valueAt } from '../../base/assert.ts'
import { Kind } from '../../record/index.ts'
import { parseState } from '../../record/run-state.ts'
import { PASSES_MAX } from '../limits.ts'
import { isSplit, launchOf, Presence, rankOf } from '../model.ts'
import type { Call, Launch, Member, Shape, Stretch, Turn } from '../model.ts'
import { jsonOf } from '../payload.ts'
import { shapeOf, type ShapedGroup } from '../shaped-groups.ts'
import { StepSet } from '../steps.ts'
import type { Batch } from '../types.ts'
import { ascendTogether, goesBack, stepsBySeq } from './going-back.ts'
import { noteFirstPositive, noteScale } from './old-rules.ts'

type Group = Batch['groups'][number]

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
    if ((turns[middle]?.seq ?? Infinity) <= seq) low = middle + 1
    else high = middle
  }
  return low
}

/** Takes the records with a seq ≥ `from` of a process that has a launch. */
export function follow(member: Member, batch: Batch, groups: readonly ShapedGroup[], from: number): Changes {
  const changes: Changes = { calls: [], stretches: 0 }
  const payloads = launchOf(member).kind === 'legacy' ? [] : batch.payloads
  const calls = payloads.filter(({ kind, seq }) => kind === Kind.resume && seq >= from)
  const { stretches, splitSteps, origin } = member.unpack()
  const isByMetric = origin.rewindRules === 4
  const splits = !isByMetric && groups.some(([{ isPart }]) => isPart) ? splitGroupsOf(member, batch) : []
  const isAscending =
    groups.every(([shape, group]) => ascends(group, stretches.get(shape)?.last, from)) &&
    splits.every((group) => ascends(group, splitSteps?.get(group.layout), from)) &&
    (!isByMetric || ascendTogether(member, batch, groups))
  if (calls.length === 0 && isAscending) {
    followAscending(member, batch, groups, changes)
    for (const group of splits) loggedSplit(member, group, group.count - 1)
    return changes
  }
  const inOrder = calls.map(({ seq, time, body }) => ({
    seq,
    take: () => called(member, seq, time + member.clock.offset, jsonOf(body), changes),
  }))
  const add = ({ count, seqs }: Group, take: (i: number) => void): void => {
    for (let i = 0; i < count; i++)
      if (valueAt(seqs, i) >= from) inOrder.push({ seq: valueAt(seqs, i), take: () => take(i) })
  }
  // The sort is stable, so a call begins its pass before its parts are taken.
  for (const group of splits) add(group, (i) => loggedSplit(member, group, i))
  for (const group of isByMetric ? batch.groups : []) {
    const shape = shapeOf(member, batch, group)
    add(group, (i) => {
      if (shape !== null && goesBack(member, shape, valueAt(group.steps, i))) goBack(member, group, i)
    })
  }
  for (const one of groups) add(one[1], (i) => logged(member, one, i, changes))
  for (const { take } of inOrder.sort((a, b) => a.seq - b.seq)) take()
  return changes
}

const splitGroupsOf = (member: Member, batch: Batch): Group[] =>
  batch.groups.filter((group) => {
    const shape = shapeOf(member, batch, group)
    return shape !== null && isSplit(shape)
  })

function ascends({ count, seqs, steps }: Group, before: number | undefined, from: number): boolean {
  let last = before ?? -1
  for (let i = 0; i < count; i++) {
    if (valueAt(steps, i) < last) return false
    last = valueAt(steps, i)
  }
  return valueAt(seqs, 0) >= from
}

/** The usual batch, which needs no sorting by seq. */
function followAscending(
  member: Member,
  batch: Batch,
  groups: readonly ShapedGroup[],
  changes: Changes,
): void {
  const details = member.edit()
  const own = groups.filter(([{ isAutomatic }]) => !isAutomatic)
  const ownTop = own.reduce((top, [, group]) => Math.max(top, stepAt(group)), -1)
  let lead: Group | undefined
  let highestAt: Float64Array | undefined
  for (const [, group] of groups) if (stepAt(group) > stepAt(lead)) lead = group
  for (const [shape, { count, seqs, steps }] of groups) {
    const stretch = stretchOf(member, shape, valueAt(steps, 0), valueAt(seqs, 0), changes)
    for (let i = 0; i < count; i++) extend(stretch, shape, valueAt(steps, i), changes)
    const [seq, next] = [valueAt(seqs, count - 1), stretch.last + 1]
    reached(member, shape, stretch.last, Math.max(details.highest, stepAt(lead, seq)))
    stretch.isBehind =
      details.highestOwn > next ||
      (ownTop > next && valueAt((highestAt ??= highestBySeq(batch, own)), seq - batch.firstSeq) > next)
  }
  details.highest = Math.max(details.highest, stepAt(lead))
  details.highestOwn = Math.max(details.highestOwn, ownTop)
}

/** For each record of the batch, the highest step of these groups up to it. */
function highestBySeq(batch: Batch, groups: readonly ShapedGroup[]): Float64Array {
  let highest = -1
  return stepsBySeq(batch, groups).map((step) => (highest = Math.max(highest, step)))
}

/** The step of the group's last record up to `seq`; -1 if there is none. */
function stepAt(group: Group | undefined, seq = Infinity): number {
  if (group === undefined) return -1
  let i = group.count - 1
  while (i >= 0 && valueAt(group.seqs, i) > seq) i--
  return i < 0 ? -1 : valueAt(group.steps, i)
}

/** For `rewindRules` below 4. Stored cuts name passes by number, so a split must not move their starts. */
function loggedSplit(member: Member, group: Group, i: number): void {
  const [details, step] = [member.edit(), valueAt(group.steps, i)]
  if (step < (details.splitSteps?.get(group.layout) ?? -1)) goBack(member, group, i)
  details.splitSteps ??= new Map()
  details.splitSteps.set(group.layout, step)
}

function goBack(member: Member, { seqs, times }: Group, i: number): void {
  if (member.turns.length < PASSES_MAX && launchOf(member).kind !== 'legacy')
    turn(member, { seq: valueAt(seqs, i), time: valueAt(times, i) + member.clock.offset, step: null })
}

function logged(member: Member, [shape, group]: ShapedGroup, i: number, changes: Changes): void {
  const details = member.edit()
  const [seq, step] = [valueAt(group.seqs, i), valueAt(group.steps, i)]
  const isBack = step < (details.stretches.get(shape)?.last ?? -1)
  if (isBack && shape.isPart) details.hasUnorderedParts = true
  else if (isBack) goBack(member, group, i)
  const stretch = stretchOf(member, shape, step, seq, changes)
  extend(stretch, shape, step, changes)
  stretch.isBehind = details.highestOwn > step + 1
  if (!shape.isAutomatic) details.highestOwn = Math.max(details.highestOwn, step)
  details.highest = Math.max(details.highest, step)
  reached(member, shape, step, details.highest)
}

function called(
  member: Member,
  seq: number,
  time: number,
  body: Record<string, unknown>,
  changes: Changes,
): void {
  const state = parseState(body['state'])
  const step = state === null ? body['step'] : (state.step ?? 0)
  if (typeof step !== 'number') return
  if (member.unpack().highest > (state === null ? step : -1)) turn(member, { seq, time, step })
  const metrics = Array.isArray(body['metrics']) ? body['metrics'].map(String) : null
  const ofStep = body['rule'] === undefined ? 'legacy' : metrics === null && step > 0 ? 'bare' : 'explicit'
  const rule = state === null ? ofStep : 'state'
  const call: Call = { seq, time, step, metrics, state, rule, pass: member.turns.length }
  const { awaits, followsLineage } = body
  if (followsLineage === true) call.followsLineage = true
  changes.calls.push(awaits === 'update' || awaits === 'value' ? { ...call, awaits } : call)
}

function turn(member: Member, next: Turn): void {
  const details = member.edit()
  member.turns.push(next)
  details.stretches.clear()
  details.splitSteps?.clear()
  details.highest = details.highestOwn = -1
}

function stretchOf(member: Member, shape: Shape, first: number, firstSeq: number, changes: Changes): Stretch {
  const known = member.unpack().stretches.get(shape)
  if (known !== undefined) return known
  const [pass, steps] = [member.turns.length, new StepSet()]
  const stretch = {
    member,
    pass,
    steps,
    first,
    firstSeq,
    isBehind: false,
    firstPositive: Infinity,
    last: first,
  }
  member.unpack().stretches.set(shape, stretch)
  const presence = presenceOf(shape, launchOf(member))
  presence.ranks.add(rankOf(member))
  if (presence.unpack().push(stretch) === 1) changes.stretches++
  return stretch
}

function extend(stretch: Stretch, shape: Shape, step: number, changes: Changes): void {
  stretch.steps.add(step)
  stretch.last = step
  if (stretch.firstPositive < Infinity || step === 0 || !stretch.member.hasOldRules) return
  if (noteFirstPositive(presenceOf(shape, launchOf(stretch.member)), stretch, step)) changes.stretches++
}

/** Moves what a launch logged in a shape to another one. Returns its lowest step; Infinity if it has none. */
export function movePresence(shape: Shape, from: Launch, to: Launch): number {
  const moved = shape.launches.get(from)
  if (moved === undefined) return Infinity
  shape.launches.delete(from)
  const presence = presenceOf(shape, to)
  for (const rank of moved.ranks) presence.ranks.add(rank)
  presence.details = presence.unpack().concat(moved.unpack())
  if (moved.top > presence.top) Object.assign(presence, { top: moved.top, scale: moved.scale })
  return moved.extent[0]
}

function presenceOf({ launches }: Shape, launch: Launch): Presence {
  const presence = launches.get(launch) ?? new Presence()
  launches.set(launch, presence)
  return presence
}

function reached(member: Member, shape: Shape, step: number, highest: number): void {
  const presence = presenceOf(shape, launchOf(member))
  if (step < presence.top) return
  if (member.hasOldRules) noteScale(presence, step, highest)
  presence.top = step
}
