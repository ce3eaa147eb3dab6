/**
 * When a row closes (docs/reference/rows.md), decided per family, and the range code of seal notes.
 * Pure; time is an argument.
 *
 * In: members, families, the time. Out: `seal` notes to append. Deciding changes nothing: the note does, once
 * applied.
 * Invariants: by progress only when every live rank that takes part is in the row or past it; by deadline
 * otherwise, so that no row waits for ever; under memory pressure the oldest rows go first.
 */
import { SEAL_BACKLOG_MS } from '../../base/limits.ts'
import { forOpenBlocks, openFamilies } from './blocks.ts'
import { precedes, type Launches } from '../membership/launches.ts'
import type { Members } from '../membership/members.ts'
import type { Metrics } from '../metrics.ts'
import type { Block, Family, Launch, Rank, Role } from '../model.ts'
import { isLogged } from './rates.ts'
import type { Repeats } from './repeats.ts'
import { worldSizeOf } from '../membership/roles.ts'
import { StepSet, type Run } from '../steps.ts'
import type { NoteDraft, RowGroups, SealBody, SealedBy, StateOptions } from '../types.ts'
import { rangesOf } from '../metric-ranges.ts'

type Chosen = Map<SealedBy, Map<Family, StepSet>>

export interface SealFacts {
  members: Members
  launches: Launches
  metrics: Metrics
  repeats: Repeats
  options: StateOptions
  openBytes: number
  now: number
  /** When this aggregator began to listen: no wait that it could not hear counts. */
  woke: number
}

export function sealsDue(facts: SealFacts): NoteDraft[] {
  const chosen: Chosen = new Map()
  const { members, options, now, woke } = facts
  const roles = new Map([...members.roles].map(([name, role]) => [name, attendanceOf(role, facts)]))
  for (const family of facts.metrics.families) {
    if (family.shapes.every((shape) => shape.blocks.size === 0)) continue
    const { joining, live } = roles.get(family.role)!
    const standing = standingOf(family)
    const isNew = now < Math.max(family.firstAt, woke) + options.sealAfterMs
    const newcomers = live > standing.live && isNew && isLogged(family)
    const reached = joining || newcomers ? -1 : standing.progress
    forOpenBlocks(family, (block) => {
      const by = block.step <= reached ? 'progress'
        : isDue(block, standing.backlogged, facts) ? 'deadline' : null
      if (by === null || facts.repeats.isGrowing(family, block.step, now - options.sealAfterMs)) return
      choose(chosen, by, family, block.step)
    })
  }
  if (facts.openBytes > options.openRowsBytesMax) relieve(chosen, facts)
  return [...chosen].map(([by, rows]) => ({ type: 'note', at: now, kind: 'seal', body: encode(by, rows) }))
}

/** How many ranks of a role are live, and whether its rows still wait for some to join. */
function attendanceOf(role: Role, facts: SealFacts): { live: number; joining: boolean } {
  const { options, now, woke } = facts
  const worldSize = worldSizeOf(role)
  const launches = facts.launches.of(role)
  const restart = launches.length > 1 ? launches.at(-1)! : null
  let [live, joined] = [0, 0]
  for (const one of role.ranks.values()) {
    const { rank, current, isPool } = one
    if (current !== null && !(current.launch && restart && precedes(current.launch, restart))) live++
    if (!isPool && rank < worldSize && restart?.ranks.has(one) !== false) joined++
  }
  const joinBy = Math.max(restart?.joinedAt ?? role.firstJoinAt, woke) + options.joinTimeoutMs
  return { live, joining: joined < worldSize && now < joinBy }
}

/** Every open row. */
export function sealsAll(
  metrics: Metrics, now: number, below: (family: Family) => number = () => Infinity,
): NoteDraft[] {
  const chosen: Chosen = new Map()
  for (const family of metrics.families) {
    const bound = below(family)
    forOpenBlocks(family, ({ step }) => { if (step < bound) choose(chosen, 'drain', family, step) })
  }
  return [...chosen].map(([by, rows]) => ({ type: 'note', at: now, kind: 'seal', body: encode(by, rows) }))
}

interface Standing {
  /** Live ranks that take part. */
  live: number
  /** All of them are in or past every step up to this one; Infinity when there are none. */
  progress: number
  /** Some of them have sent less than their agent says they logged, and are only in or past this step. */
  backlogged: number
}

function standingOf(family: Family): Standing {
  const standing: Standing = { live: 0, progress: Infinity, backlogged: Infinity }
  const isAwaited = awaitedBy(family)
  if (family.shapes.length === 1) {
    const { ranks, tracks } = family.shapes[0]!
    for (let slot = 0; slot < ranks.length; slot++) {
      if (isAwaited(ranks[slot]!)) count(standing, ranks[slot]!, tracks[slot]?.progress ?? -1)
    }
    return standing
  }
  const reached = new Map<Rank, number>()
  for (const { ranks, tracks } of family.shapes) {
    for (let slot = 0; slot < ranks.length; slot++) {
      const rank = ranks[slot]!
      reached.set(rank, Math.max(reached.get(rank) ?? -1, tracks[slot]?.progress ?? -1))
    }
  }
  for (const [rank, progress] of reached) if (isAwaited(rank)) count(standing, rank, progress)
  return standing
}

/** Rows wait only for the ranks that log the family in the latest launch that logs it. */
function awaitedBy({ shapes }: Family): (rank: Rank) => boolean {
  let latest: Launch | null = null
  for (const { launches } of shapes) {
    for (const launch of launches.keys()) {
      if (launch.kind !== 'pool' && (latest === null || precedes(latest, launch))) latest = launch
    }
  }
  return (rank) => {
    const launch = rank.current?.launch ?? null
    return launch === null || rank.isPool
      || (launch === latest && shapes.some(({ launches }) => launches.get(launch)?.ranks.has(rank)))
  }
}

function count(standing: Standing, rank: Rank, progress: number): void {
  const { current } = rank
  if (current === null) return
  standing.live++
  if (progress < standing.progress) standing.progress = progress
  const { soft } = current
  if (soft === null || soft.backlog === 0 || progress >= standing.backlogged) return
  // A backlog of bytes alone proves nothing: an agent always has some in flight.
  if (soft.logged - soft.lost > current.unpack().admitted) standing.backlogged = progress
}

function isDue(block: Block, backlogged: number, facts: SealFacts): boolean {
  const waited = facts.now - Math.max(block.firstAt, facts.woke)
  return waited >= (backlogged < block.step ? Math.max(SEAL_BACKLOG_MS, facts.options.sealAfterMs)
    : facts.options.sealAfterMs)
}

/** The oldest rows, until a quarter of the cap is free again, so that this is rare. */
function relieve(chosen: Chosen, { metrics, openBytes, options }: SealFacts): void {
  const left: Block[] = []
  let bytes = openBytes
  const before = [...chosen.values()]
  const isChosen = (family: Family, step: number): boolean =>
    before.some((rows) => rows.get(family)?.has(step) === true)
  for (const shape of metrics.shapes) {
    for (const block of shape.blocks.values()) {
      const open = openFamilies(shape, block.step)
      if (open.every((family) => isChosen(family, block.step))) bytes -= 8 * block.size
      else left.push(block)
    }
  }
  left.sort((a, b) => a.firstAt - b.firstAt || a.step - b.step)
  for (const block of left) {
    if (bytes <= 0.75 * options.openRowsBytesMax) return
    bytes -= 8 * block.size
    for (const family of openFamilies(block.shape, block.step)) {
      if (!isChosen(family, block.step)) choose(chosen, 'memory', family, block.step)
    }
  }
}

function choose(chosen: Chosen, by: SealedBy, family: Family, step: number): void {
  let rows = chosen.get(by)
  if (rows === undefined) chosen.set(by, rows = new Map())
  let steps = rows.get(family)
  if (steps === undefined) rows.set(family, steps = new StepSet())
  steps.add(step)
}

const encode = (by: SealedBy, rows: ReadonlyMap<Family, StepSet>): SealBody =>
  ({ by, groups: groupsOf(rows) })

/** Families with the same steps share a group, so that 10,000 metrics of one step are one line. */
export function groupsOf(rows: ReadonlyMap<Family, StepSet>): RowGroups {
  const groups = new Map<string, { ids: number[]; steps: Run[] }>()
  for (const [family, chosen] of rows) {
    const steps = chosen.toRuns()
    const key = JSON.stringify(steps)
    const group = groups.get(key) ?? { ids: [], steps }
    groups.set(key, group)
    for (const metric of family.metrics) group.ids.push(metric.id)
  }
  return [...groups.values()].map(({ ids, steps }) => ({ metrics: rangesOf(ids), steps }))
}
