/**
 * Which versions stay, and why: rules by name, and what needs a version whatever the rules say.
 *
 * In: versions, rules, the time, and who needs what. Out: for each version the reasons that keep it, or the
 * rule that lets it go. A name without a rule keeps all its versions.
 */
import type { Rule } from '../config/core-rules.ts'
import type { Version } from './types.ts'

export interface Verdict {
  version: Version
  /** Empty: it goes. */
  keep: string[]
  /** Null: there is none for its name. */
  rule: Rule | null
}

export interface Situation {
  now: number
  /** The first that fits a name decides. */
  rules: readonly Rule[]
  /** Who needs a version, whatever the rules say; null: nobody. */
  needs: (version: Version) => string | null
  /** Sorts the versions of a name, the oldest first. The default is by number. */
  order?: (a: Version, b: Version) => number
}

const idOf = ({ name, version }: Version): string => `${name}:${version}`

/** In the order of `versions`. */
export function judge(versions: readonly Version[], { now, rules, needs, order }: Situation): Verdict[] {
  const verdicts = new Map<string, Verdict>()
  for (const name of new Set(versions.map((version) => version.name))) {
    const all = versions.filter((version) => version.name === name)
      .sort(order ?? ((a, b) => a.version - b.version))
    const rule = rules.find((one) => one.names.test(name)) ?? null
    const reasons = reasonsOf(all, rule, now)
    for (const version of all) {
      const who = needs(version)
      const keep = [...reasons.get(version) ?? [], ...who === null ? [] : [who]]
      verdicts.set(idOf(version), { version, rule, keep })
    }
  }
  keepInputs(verdicts)
  return versions.map((version) => verdicts.get(idOf(version))!)
}

/** `versions`: the oldest first. */
function reasonsOf(versions: readonly Version[], rule: Rule | null, now: number): Map<Version, string[]> {
  const reasons = new Map(versions.map((version) => [version, version.aliases.map((one) => `alias ${one}`)]))
  const add = (some: readonly Version[], why: string): void => {
    for (const version of some) reasons.get(version)!.push(why)
  }
  const newest = versions.toReversed()
  const complete = newest.filter(({ state }) => state === 'complete')
  add(complete.slice(0, 1), 'latest')
  if (rule === null) {
    add(newest, 'no rule for its name')
    return reasons
  }
  // Its other ranks may still come.
  add(complete[0] === undefined ? newest : newest.slice(0, newest.indexOf(complete[0])), 'newest, incomplete')
  if (rule.last > 0) add(complete.slice(0, rule.last), `last ${rule.last}`)
  if (rule.younger > 0) add(newest.filter(({ at }) => at > now - rule.younger), 'young')
  for (const { count, order, metric } of rule.best) {
    const sign = order === 'min' ? 1 : -1
    const best = complete.filter(({ metrics }) => Number.isFinite(metrics[metric]))
      .sort((a, b) => sign * (a.metrics[metric]! - b.metrics[metric]!)).slice(0, count)
    add(best, `best ${count} ${order} ${metric}`)
  }
  return reasons
}

/**
 * What a version that stays was made from stays, too. Not of its own name: else each checkpoint that a run
 * went on from would stay for ever.
 */
function keepInputs(verdicts: ReadonlyMap<string, Verdict>): void {
  const open = [...verdicts.values()].filter(({ keep }) => keep.length > 0)
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    for (const used of new Set(next.version.used)) {
      const input = verdicts.get(used)
      if (input === undefined || input.version.name === next.version.name) continue
      if (input.keep.length === 0) open.push(input)
      input.keep.push(`${idOf(next.version)} is made from it`)
    }
  }
}
