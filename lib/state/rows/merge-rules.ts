/**
 * Which `define(metric, merge=...)` applies to a record. Pure.
 *
 * A rule applies to the records that follow it, by sequence number. So the live state, which sees each record
 * once, and a query, which knows all definitions, combine the same values in the same order. The exception is
 * a rule that a rank defines before it logs: the first records of the other ranks may overtake it.
 */
import { GlobMap, globMatcher, isMoreExact } from '../../record/glob.ts'
import { MERGES, type MergeMode } from '../../record/index.ts'
import type { Member, Metric } from '../model.ts'
import { roleOf } from '../membership/roles.ts'

interface Rule {
  glob: string
  mode: MergeMode
}

/** A rule that applies to a process's records after `seq`. */
interface OwnRule extends Rule {
  seq: number
}

/** The first rule of a role for a pattern. It also serves the processes that declare none. */
interface SharedRule extends Rule {
  /** By member index: its last record when the rule arrived. Members that joined later have no entry. */
  seqs: number[]
  /** It also applies to records that other ranks had stored by then. */
  reachesBack: boolean
}

/** A call of `resume()`. `globs` is null if it names no metrics. */
interface Resume {
  seq: number
  step: number
  globs: string[] | null
}

/** The modes of one metric in one process, each for the records after `seq`. Ascending. */
export type Modes = readonly { seq: number; mode: MergeMode }[]

export class MergeRules {
  private readonly own = new Map<Member, GlobMap<OwnRule[]>>()
  private readonly shared = new Map<string, GlobMap<SharedRule>>()
  private readonly resumes = new Map<Member, Resume[]>()
  /** The result of `applies`, until the next new pattern or mode. */
  private readonly merged = new Map<Metric, boolean>()
  private readonly mergedGlobs = new Map<string, GlobMap<true>>()

  /** False for runs that do not use the feature. */
  get isUsed(): boolean {
    return this.mergedGlobs.size > 0
  }

  /**
   * Takes the body of a `define` record. Returns whether the rule also applies to records that are stored.
   *
   * @param members All members so far.
   */
  declare(member: Member, seq: number, body: Record<string, unknown>, members: readonly Member[]): boolean {
    const { metric: glob, merge: mode } = body as { metric: unknown; merge: MergeMode }
    if (typeof glob !== 'string' || !MERGES.includes(mode)) return false
    const role = roleOf(member.unpack().origin)
    const own = entryOf(this.own, member, () => new GlobMap<OwnRule[]>())
    const earlier = own.get(glob) ?? []
    if (earlier.at(-1)?.mode !== mode) own.set(glob, [...earlier, { glob, mode, seq }])
    const shared = entryOf(this.shared, role, () => new GlobMap<SharedRule>())
    const isFirst = shared.get(glob) === undefined
    const overtakers = isFirst && mode !== 'last' ? overtakersOf(member, glob, members) : new Set()
    if (isFirst) {
      const seqs = members.map((one) => (overtakers.has(one) ? 0 : one.unpack().acked))
      shared.set(glob, { glob, mode, seqs, reachesBack: overtakers.size > 0 })
    }
    if (mode === 'last') return false
    const globs = entryOf(this.mergedGlobs, role, () => new GlobMap<true>())
    if (globs.get(glob) === undefined) this.merged.clear()
    globs.set(glob, true)
    return overtakers.size > 0
  }

  /** Takes the body of a `resume` record. */
  resumed(member: Member, seq: number, { step, metrics }: Record<string, unknown>): void {
    if (typeof step !== 'number') return
    const globs = Array.isArray(metrics) ? metrics.map(String) : null
    entryOf(this.resumes, member, () => []).push({ seq, step, globs })
  }

  /** Whether the process called `resume()` with this very step between two of its records. */
  restarts(member: Member, metric: Metric, step: number, after: number, before: number): boolean {
    const resumes = this.resumes.get(member) ?? []
    for (let i = resumes.length - 1; i >= 0 && resumes[i]!.seq > after; i--) {
      const { seq, step: its, globs } = resumes[i]!
      if (seq > before || its !== step) continue
      if (globs === null || globMatcher(globs)(metric.name)) return true
    }
    return false
  }

  /** Whether any process may combine values of this metric. */
  applies(metric: Metric): boolean {
    return this.isUsed && entryOf(this.merged, metric, () => this.covers(metric.role, metric.name))
  }

  /** As `applies`, for a name that may not be a metric yet. */
  covers(role: string, name: string): boolean {
    return this.mergedGlobs.get(role)?.find(name) === true
  }

  /** How many rules have changed records of the metric that were stored before them. */
  revisionOf({ role, name }: Metric): number {
    return (
      this.shared
        .get(role)
        ?.matching(name)
        .filter(({ reachesBack }) => reachesBack).length ?? 0
    )
  }

  modesOf(member: Member, metric: Metric): Modes {
    if (member.isDerived) return []
    const own = this.own.get(member)?.matching(metric.name).flat() ?? []
    const shared = (this.shared.get(metric.role)?.matching(metric.name) ?? [])
      .map((rule) => ({ ...rule, seq: rule.seqs[member.index] ?? 0 }))
      .filter(({ glob, seq }) => !own.some((rule) => rule.glob === glob && rule.seq <= seq))
    let current: Rule | null = null
    return [...shared, ...own]
      .sort((a, b) => a.seq - b.seq)
      .map((rule) => {
        if (current === null || current.glob === rule.glob || isMoreExact(rule.glob, current.glob))
          current = rule
        return { seq: rule.seq, mode: current.mode }
      })
  }
}

/** The other ranks of its launch that have logged what a process defines before logging it. */
function overtakersOf(member: Member, glob: string, members: readonly Member[]): Set<Member> {
  const matches = globMatcher(glob)
  const hasLogged = ({ layouts }: Member): boolean =>
    layouts.values().some(({ shape }) => shape.metrics.some(({ name }) => matches(name)))
  const { launch, rank } = member
  const isPeer = (one: Member): boolean =>
    one.rank !== rank &&
    one.rank?.role === rank?.role &&
    (launch === null ? !one.hasEnded : (one.launch ?? launch) === launch)
  if (member.hasOldMergeRules || hasLogged(member)) return new Set()
  return new Set(members.filter((one) => !one.isDerived && isPeer(one) && hasLogged(one)))
}

function entryOf<Key, Value>(map: Map<Key, Value>, key: Key, make: () => Value): Value {
  if (!map.has(key)) map.set(key, make())
  return map.get(key)!
}

export function modeAt(modes: Modes, seq: number): MergeMode {
  for (let i = modes.length - 1; i >= 0; i--) if (modes[i]!.seq < seq) return modes[i]!.mode
  return 'last'
}
