/**
 * Which versions stay, and why: rules by name, and what needs a version whatever the rules say.
 *
 * In: versions, rules, the time, and who needs what. Out: for each version the reasons that keep it, or the
 * rule that lets it go. A name without a rule keeps all its versions. Each project is judged on its own.
 */
import type { Rule } from '../../config/core-rules.ts'
import { globMatcher } from '../../record/glob.ts'
import { RankzeroError } from '../../base/errors.ts'
import { collectionOf } from '../core-projects.ts'
import type { Version } from '../types.ts'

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
  /** Restricts the rules to the versions of this project. */
  project?: string | undefined
  /** Who needs a version, whatever the rules say; null: nobody. */
  needs: (version: Version) => string | null
  /** Sorts the versions of a name, the oldest first. The default is by number. */
  order?: (a: Version, b: Version) => number
}

const idOf = ({ name, version }: Version): string => `${name}:${version}`

const METRICS_LISTED = 8

export const ruleFor = (rules: readonly Rule[], name: string): Rule | null =>
  rules.find(({ names }) => globMatcher(names)(name)) ?? null

/** In the order of `versions`. @throws RankzeroError USAGE if a rule cannot be evaluated. */
export function judge(versions: readonly Version[], situation: Situation): Verdict[] {
  const { now, rules, project, needs, order } = situation
  const isInScope = (version: Version): boolean => project === undefined || version.project === project
  checkRules(versions.filter(isInScope), rules)
  const verdicts = new Map<string, Verdict>()
  for (const collection of new Set(versions.map(collectionOf))) {
    const all = versions.filter((version) => collectionOf(version) === collection)
      .sort(order ?? ((a, b) => a.version - b.version))
    const rule = isInScope(all[0]!) ? ruleFor(rules, all[0]!.name) : null
    const reasons = isInScope(all[0]!) ? reasonsOf(all, rule, now)
      : new Map(all.map((version) => [version, [`belongs to project ${version.project}`]]))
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
  const complete = newest.filter(({ state, abandoned }) => state === 'complete' && !abandoned)
  add(complete.slice(0, 1), 'latest')
  if (rule === null) {
    add(newest, 'no matching rule')
    return reasons
  }
  // Its other ranks may still come.
  const newer = complete[0] === undefined ? newest : newest.slice(0, newest.indexOf(complete[0]))
  add(newer.filter(({ abandoned }) => !abandoned), 'newest, incomplete')
  if (rule.last > 0) add(complete.slice(0, rule.last), `last ${rule.last}`)
  if (rule.younger > 0) add(newest.filter(({ at }) => at > now - rule.younger), 'young')
  for (const { count, order, metric } of rule.best) {
    const sign = order === 'min' ? 1 : -1
    const ranked = complete.filter((version) => hasMetric(version, metric))
      .sort((a, b) => sign * (a.metrics[metric]! - b.metrics[metric]!))
    // Until the next validation, later versions of a run repeat the value that was measured on the first.
    const firsts = new Map(ranked.map((one) => [`${one.run} ${one.metrics[metric]}`, one]))
    const best = [...ranked.slice(0, count), ...[...firsts.values()].slice(0, count)]
    // Versions that share a step share its value, which may have been measured on any of them.
    const isBest = ({ run, step, metrics }: Version): boolean =>
      best.some((one) => one.run === run && one.step === step && one.metrics[metric] === metrics[metric])
    add(ranked.filter(isBest), `best ${count} ${order} ${metric}`)
    add(complete.filter((version) => version.metricsVerified && !hasMetric(version, metric)),
      `no ${metric} at its step`)
    add(complete.filter((version) => !version.metricsVerified), `${metric} is unverified`)
  }
  return reasons
}

const hasMetric = ({ metrics, metricsVerified }: Version, metric: string): boolean =>
  metricsVerified && Number.isFinite(metrics[metric])

/** A metric that no version under a rule has is most likely a typing error. */
function checkRules(versions: readonly Version[], rules: readonly Rule[]): void {
  for (const rule of rules) {
    const own = versions.filter(({ name, state }) => state === 'complete' && ruleFor(rules, name) === rule)
    const metric = rule.best.find((best) => !own.some((version) => hasMetric(version, best.metric)))?.metric
    if (own.length === 0 || metric === undefined) continue
    const known = [...new Set(own.flatMap((one) => one.metricsVerified ? Object.keys(one.metrics) : []))]
    const listed = known.slice(0, METRICS_LISTED).join(', ') + (known.length > METRICS_LISTED ? ', …' : '')
    const remedy = own.some(({ metrics }) => Object.hasOwn(metrics, metric) && metrics[metric] !== null)
      ? 'an earlier release recorded these values, possibly at a later step: run gc where the run '
        + 'directories are (then push, for a bucket), or use a rule without "best"'
      : `log the metric at the version's step, or correct the rule (available: ${listed || 'no metrics'})`
    throw new RankzeroError('USAGE', `cannot evaluate the rule "${rule.text}": no version has a finite `
      + `value of ${metric} at its step, so nothing was removed`, remedy)
  }
}

/**
 * What a version that stays was made from stays, too. Not of its own name and project: else each
 * checkpoint that a run went on from would stay for ever.
 */
function keepInputs(verdicts: ReadonlyMap<string, Verdict>): void {
  const open = [...verdicts.values()].filter(({ keep }) => keep.length > 0)
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    for (const used of new Set(next.version.used)) {
      const input = verdicts.get(used)
      if (input === undefined || collectionOf(input.version) === collectionOf(next.version)) continue
      if (input.keep.length === 0) open.push(input)
      input.keep.push(`input of ${idOf(next.version)}`)
    }
  }
}
