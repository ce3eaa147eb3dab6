/** What the matcher knows of one process beyond its log of calls. It is lost in a restart. Pure. */
import { valueAt } from '../../base/assert.ts'
import { least } from '../../base/extremes.ts'
import { Placement, placementOf, tickOf } from '../../record/call-mark.ts'
import { includes, type CallKind, type CallLog, type NamesOf } from '../../state/calls/call-logs.ts'
import type { PayloadCall, ValuesCall } from '../../state/calls/marked-calls.ts'
import { varyingMeasureOf } from '../../state/calls/varying-calls.ts'
import { CALL_KINDS_MAX } from '../../state/limits.ts'
import type { Member } from '../../state/model.ts'
import { MATCH_FIRST_CALLS } from '../limits.ts'
import { CallTimes } from './core-call-times.ts'
import { isLonger, wasSkipped } from './core-longer-calls.ts'
import type { Merged } from './core-merged-names.ts'
import { overlap, pairOf, type Pair } from './core-pairs.ts'

/** A pair, and how many kinds of either process it takes into account. */
interface KnownPair {
  pair: Pair | null
  measure: string | undefined
  mine: number
  theirs: number
}

interface Relation {
  pairs: Map<CallKind, KnownPair>
  /** Whether each longer kind of the leader is a call of its own. Absent until that is known. */
  extras: Map<CallKind, boolean>
  /** The two most frequent calls that both make, and the numbers of calls and kinds when they were chosen. */
  references: Pair[]
  calls: number
  kinds: number
}

/** The next call of a process, whose step is to be decided. */
export interface Question {
  caller: Caller
  call: ValuesCall | PayloadCall
  kind: CallKind
  tick: number
  /** How long the call has waited. Infinity: it must be decided now. */
  waitedMs: number
  /** Nothing more will come from the process. */
  isComplete: boolean
  /** Which of its names have `merge`. Few calls need to know. */
  merged: () => Merged
}

/** The batch of a surplus call. */
export interface Claim {
  anchor: number | null
  tick: number
}

/** A process needs one leader for each pipeline stage, and others only for a moment. */
const RELATIONS_MAX = 16

export class Caller {
  readonly member: Member
  readonly log: CallLog
  readonly namesOf: NamesOf
  /** Its last call that took the step of a leader, or of its script. */
  anchor: { step: number; tick: number } | null
  /** The leader of that call. */
  pacer: Caller | null = null
  /** The step that its last call got, and its last values that are in a row. */
  previousStep: number
  previousValues: ValuesCall | null = null
  /** A long wait has timed out, and no partner has been found since. */
  isImpatient = false
  /** No lower rank has joined in the first names that it logged. */
  logsAlone = false
  /** False once it has seen all ranks log, or has given up on that. */
  isAwaitingRanks = true
  /** Its script has passed a step since its last call without one. */
  namesSteps = false
  /** Some of its metrics have steps of their own. */
  numbersMetrics = false
  /** It has reported a loss that the ledger may not have yet. */
  reportsLoss = false
  /** The highest tick that has arrived, also in calls that still wait. */
  seenTick: number
  /** For a leader: the rows that surplus calls of other ranks have taken. */
  claims: Map<string, Claim> | null = null
  readonly times = new CallTimes()
  readonly #seen = new Map<CallKind, number>()
  readonly #relations = new Map<Caller, Relation>()
  readonly #commonNames = new Map<CallKind, { counts: Map<string, number>; names: string[]; kinds: number }>()
  /** Common names whose value has repeated, such as `epoch`. They label a call, and measure nothing. */
  readonly #labels = new Set<string>()
  readonly #columns = new Map<number, ReadonlyMap<string, number>>()
  #lastSeen: ValuesCall | null = null
  #seenBefore: ValuesCall | null = null

  constructor(member: Member, log: CallLog, namesOf: NamesOf) {
    this.member = member
    this.log = log
    this.namesOf = namesOf
    this.anchor = log.step < 0 ? null : { step: log.step, tick: log.tick }
    this.previousStep = log.step
    this.seenTick = log.tick
    for (const kind of log.kinds) this.#seen.set(kind, kind.places.length)
  }

  /** Without a clock, its calls can then no longer be counted. */
  get hasLost(): boolean {
    const { lostInBand, skips } = this.member.unpack()
    return this.reportsLoss || lostInBand + skips > 0
  }

  /** Call it when a call arrives, which may be long before it is matched. */
  see(call: ValuesCall | PayloadCall, kind: CallKind): void {
    this.#seen.set(kind, (this.#seen.get(kind) ?? 0) + 1)
    this.seenTick = Math.max(this.seenTick, tickOf(call.mark))
    if (placementOf(call.mark) === Placement.numbered) this.numbersMetrics = true
    if (call.type !== 'values') return
    const [last, before] = [this.#lastSeen, this.#seenBefore]
    for (const name of this.#commonMeasures(kind))
      if (this.repeats(name, last, call) || (last !== null && this.repeats(name, before, last)))
        this.#labels.add(name)
    this.#seenBefore = last
    this.#lastSeen = call
  }

  /** How many calls of these kinds have arrived. */
  seen(kinds: readonly CallKind[]): number {
    let calls = 0
    for (const kind of kinds) calls += this.#seen.get(kind) ?? 0
    return calls
  }

  /** Whether both calls have the same value under this name. */
  repeats(name: string, earlier: ValuesCall | null, call: ValuesCall): boolean {
    const valueIn = ({ group, index }: ValuesCall): number => {
      const column = this.#columnsOf(group.layout).get(name) ?? -1
      return column < 0 || column >= group.width ? NaN : valueAt(group.values, column * group.count + index)
    }
    return earlier !== null && valueIn(earlier) === valueIn(call)
  }

  /**
   * The names that a kind has in common with different calls, as `loss` is in the calls of several tasks.
   * The one that most of them have comes first.
   */
  #commonMeasures(kind: CallKind): readonly string[] {
    const { kinds } = this.log
    if (kinds.length === 1) return []
    const known = this.#commonNames.get(kind) ?? { counts: new Map<string, number>(), names: [], kinds: 0 }
    if (known.kinds === 0) this.#commonNames.set(kind, known)
    if (known.kinds < kinds.length) {
      const { counts } = known
      for (const { names } of kinds.slice(known.kinds)) {
        if (includes(names, kind.names) || includes(kind.names, names)) continue
        for (const name of kind.names) if (names.has(name)) counts.set(name, (counts.get(name) ?? 0) + 1)
      }
      known.names = [...counts].sort(([, a], [, b]) => b - a).map(([name]) => name)
      known.kinds = kinds.length
    }
    return known.names.length === 0 ? known.names : known.names.filter((name) => !this.#labels.has(name))
  }

  /** Null if the leader has made no such call. */
  pairWith(leader: Caller, kind: CallKind): Pair | null {
    const { pairs } = this.#relationTo(leader)
    const [mine, theirs] = [this.log.kinds, leader.log.kinds]
    const known = pairs.get(kind)
    const measure = varyingMeasureOf(this.log.varying, kind.names) ?? this.#commonMeasures(kind)[0]
    const isValid = known !== undefined && known.measure === measure
    if (isValid && known.mine === mine.length && known.theirs === theirs.length) return known.pair
    const isAffected =
      !isValid ||
      [...mine.slice(known.mine), ...theirs.slice(known.theirs)].some(
        ({ names }) => overlap(names, kind.names) > 0,
      )
    const pair = isAffected ? pairOf(kind, this.log, leader.log, measure) : known.pair
    if (pair !== null && isAffected) this.#dropExtras(leader, pair)
    if (pair?.isPartial === true) pair.isIgnored ||= known?.pair?.isIgnored === true
    pairs.set(kind, { pair, measure, mine: mine.length, theirs: theirs.length })
    return pair
  }

  /** Whether it is still open if a longer kind of the leader is a call of its own. */
  isUndecided(leader: Caller, kind: CallKind): boolean {
    return !this.#relationTo(leader).extras.has(kind)
  }

  decide(leader: Caller, kind: CallKind, isExtra: boolean): void {
    const { pairs, extras } = this.#relationTo(leader)
    extras.set(kind, isExtra)
    for (const { pair } of isExtra ? pairs.values() : []) if (pair !== null) this.#dropExtras(leader, pair)
  }

  #dropExtras(leader: Caller, pair: Pair): void {
    const { extras } = this.#relationTo(leader)
    const fewest = least(pair.theirs.map(({ names }) => names.size))
    for (const kind of pair.theirs.filter((one) => one.names.size > fewest && isLonger(one, pair))) {
      if (!extras.has(kind) && wasSkipped(pair, kind, leader.log)) extras.set(kind, true)
      if (extras.get(kind) === true) pair.theirs = pair.theirs.filter((one) => one !== kind)
    }
  }

  /** The most frequent call that both make, other than `kind`. */
  referenceWith(leader: Caller, kind: CallKind): Pair | null {
    const { kinds, ticks } = this.log
    if (kinds.length === 1) return null
    const relation = this.#relationTo(leader)
    const allKinds = kinds.length + leader.log.kinds.length
    // Choosing visits every kind, so it is repeated only after as many calls.
    const isStale = ticks.length < MATCH_FIRST_CALLS || ticks.length - relation.calls >= 8 * kinds.length
    if (isStale || relation.kinds !== allKinds) {
      const pairs = kinds.flatMap((one) => {
        const pair = this.pairWith(leader, one)
        return pair?.mine[0] === one && !pair.isIgnored ? { pair, calls: this.seen(pair.mine) } : []
      })
      const references = pairs.sort((a, b) => b.calls - a.calls).slice(0, 2)
      Object.assign(relation, {
        references: references.map(({ pair }) => pair),
        calls: ticks.length,
        kinds: allKinds,
      })
    }
    return relation.references.find(({ mine }) => !mine.includes(kind)) ?? null
  }

  #columnsOf(layout: number): ReadonlyMap<string, number> {
    const columns = this.#columns.get(layout) ?? new Map(this.namesOf(layout)?.map((name, at) => [name, at]))
    if (this.#columns.size < CALL_KINDS_MAX) this.#columns.set(layout, columns)
    return columns
  }

  #relationTo(leader: Caller): Relation {
    let relation = this.#relations.get(leader)
    if (relation === undefined) {
      if (this.#relations.size >= RELATIONS_MAX) this.#relations.clear()
      relation = { pairs: new Map(), extras: new Map(), references: [], calls: 0, kinds: 0 }
      this.#relations.set(leader, relation)
    }
    return relation
  }
}
