/**
 * Retention: versions that no rule keeps go at once, and their contents when nothing has needed them for a
 * while.
 *
 * In: the registry's file, rules, and what runs need. Out: what has gone, what waits, how much that frees.
 * Two steps: a version is removed (nobody finds it any more), and its contents are noted as unneeded. A later
 * call removes these, if still nothing needs them and nobody has found them there since (sweep.ts).
 * Invariants: no content goes that a version, a lease or an asset of a run names; killed at any instant, the
 * next call goes on; others wait for one batch of files at most.
 */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { Rule } from '../../config/core-rules.ts'
import { GC_GRACE_MS } from '../limits.ts'
import { noteUnneeded, setMetrics, tell } from '../changes.ts'
import { judge, type Verdict } from './core-retention.ts'
import { storeOf } from '../index.ts'
import { Reach } from './reach.ts'
import type { RegistryFile } from '../registry-file.ts'
import { recover, sweep, type Contents, type SweepOptions } from './sweep.ts'
import type { MetricsUpdate, Version } from '../types.ts'
import { versionsWhere } from '../version-rows.ts'

export interface GcOptions extends SweepOptions {
  rules: readonly Rule[]
  /** Restricts the rules to the versions of this project. */
  project?: string | undefined
  /** Metrics that replace unverified ones. `collect` also stores them. */
  recomputed?: readonly MetricsUpdate[]
  /** Digests of contents that are to go besides, and what they are. */
  besides?: ReadonlyMap<string, string>
  /** Digests of versions that a backend has yet to get, with the reason to show. They stay. */
  undelivered?: ReadonlyMap<string, string>
}

export interface GcReport {
  verdicts: Verdict[]
  /** By name: bytes that only the versions need that go now. */
  frees: Record<string, number>
  /** Removed now, or by `foresee`: what would be. */
  freed: Contents
  /** What nothing needs, and when the last of it may go (ms since the epoch; null: there is none). */
  waiting: Contents & { until: number | null }
}

/** What `collect` would do. Changes nothing. */
export function foresee(file: RegistryFile, options: GcOptions): GcReport {
  return file.read(() => {
    const reach = new Reach(file)
    const verdicts = verdictsOf(file, reach, options)
    const needed = reach.needed(staying(verdicts), options)
    const since = new Map(file.all('SELECT digest, since FROM unneeded')
      .map((row) => [String(row['digest']), Number(row['since'])]))
    const over = reach.leasesOver(options).map(({ digest }) => digest)
    for (const digest of [...over, ...options.besides?.keys() ?? []]) {
      if (!since.has(digest)) since.set(digest, options.now)
    }
    for (const digest of goingBy(reach, verdicts)) since.set(digest, options.now)
    const unneeded = [...since].filter(([digest]) => !needed.has(digest))
    const isDue = (at: number): boolean => at <= options.now - options.graceMs
    return {
      verdicts, frees: freedBy(reach, verdicts, needed),
      freed: sizesOf(file, unneeded.filter(([, at]) => isDue(at))),
      waiting: waitingFor(file, unneeded.filter(([, at]) => !isDue(at)), options),
    }
  })
}

export function collect(file: RegistryFile, options: GcOptions): GcReport {
  file.write(() => recover(storeOf(file.parent), options.now - GC_GRACE_MS))
  const reach = new Reach(file)
  // All manifests are read before others have to wait.
  file.read(() => reach.needed(versionsWhere(file, 'true'), options))
  const judged = file.write(() => {
    for (const update of options.recomputed ?? []) setMetrics(file, update)
    const verdicts = verdictsOf(file, reach, options)
    const needed = reach.needed(staying(verdicts), options)
    const frees = freedBy(reach, verdicts, needed)
    for (const verdict of verdicts) if (verdict.keep.length === 0) remove(file, reach, verdict, options)
    const insert = file.db.prepare('INSERT OR IGNORE INTO unneeded VALUES (?, ?, ?)')
    for (const [digest, what] of options.besides ?? []) insert.run(digest, options.now, what)
    endLeases(file, reach, options)
    return { verdicts, frees }
  })
  const freed = sweep(file, reach, options)
  const waiting = file.read(() => {
    const needed = reach.needed(versionsWhere(file, 'true'), options)
    const rows = file.all('SELECT digest, since FROM unneeded')
      .map((row): [string, number] => [String(row['digest']), Number(row['since'])])
    return waitingFor(file, rows.filter(([digest]) => !needed.has(digest)), options)
  })
  return { ...judged, freed, waiting }
}

const staying = (verdicts: readonly Verdict[]): Version[] =>
  verdicts.filter(({ keep }) => keep.length > 0).map(({ version }) => version)

function verdictsOf(file: RegistryFile, reach: Reach, options: GcOptions): Verdict[] {
  const leases = reach.leases(options)
  const needs = ({ digest }: Version): string | null =>
    leases.has(digest) ? `in use by ${leases.get(digest)}` : options.undelivered?.get(digest) ?? null
  const recomputed = new Map(options.recomputed?.map((one) => [`${one.name}:${one.version}`, one.metrics]))
  const versions = versionsWhere(file, 'true').map((version) => {
    const metrics = recomputed.get(`${version.name}:${version.version}`)
    return metrics === undefined ? version : { ...version, metrics, metricsVerified: true }
  })
  return judge(versions, { ...options, needs })
}

const goingBy = (reach: Reach, verdicts: readonly Verdict[]): string[] =>
  verdicts.flatMap(({ keep, version }) => keep.length > 0 ? [] : [...reach.of(version.digest).keys()])

function remove(
  file: RegistryFile, reach: Reach, { version: it, rule }: Verdict, { now, who }: GcOptions,
): void {
  const { name, version, digest } = it
  file.run('UPDATE versions SET removed = ? WHERE name = ? AND version = ?', now, name, version)
  tell(file, { at: now, who, what: 'remove', name, version, detail: `sha256:${digest}, by "${rule?.text}"` })
  noteUnneeded(file, reach.of(digest).keys(), now, it)
}

/** What was only leased may be of a version that never came. */
function endLeases(file: RegistryFile, reach: Reach, options: GcOptions): void {
  const note = file.db.prepare('INSERT OR IGNORE INTO unneeded VALUES (?, ?, ?)')
  const end = file.db.prepare('DELETE FROM leases WHERE owner = ? AND digest = ?')
  for (const { owner, digest } of reach.leasesOver(options)) {
    note.run(digest, options.now, `lease of ${owner}`)
    end.run(owner, digest)
  }
}

/** Each content under the first name that has it. */
function freedBy(
  reach: Reach, verdicts: readonly Verdict[], needed: ReadonlySet<string>,
): Record<string, number> {
  const counted = new Set(needed)
  const frees: Record<string, number> = {}
  for (const { version: { name, digest }, keep } of verdicts) {
    frees[name] ??= 0
    for (const [one, size] of keep.length > 0 ? [] : reach.of(digest)) {
      if (!counted.has(one)) frees[name] += size
      counted.add(one)
    }
  }
  return frees
}

function sizesOf(file: RegistryFile, digests: readonly [string, number][]): Contents {
  const sizes = digests.map(([digest]) => sizeOf(file, digest))
  return { contents: digests.length, bytes: sizes.reduce((all, size) => all + size, 0) }
}

function waitingFor(
  file: RegistryFile, digests: readonly [string, number][], { graceMs }: GcOptions,
): GcReport['waiting'] {
  const last = digests.reduce((until, [, since]) => Math.max(until, since), 0)
  return { ...sizesOf(file, digests), until: digests.length === 0 ? null : last + graceMs }
}

const sizeOf = (file: RegistryFile, digest: string): number =>
  statSync(join(storeOf(file.parent), digest), { throwIfNoEntry: false })?.size ?? 0
