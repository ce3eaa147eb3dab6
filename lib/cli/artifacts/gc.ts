import type { Command } from 'commander'
import type { GcOptions, GcReport } from '../../artifact/retention/gc.ts'
import type { Registry } from '../../artifact/registry.ts'
import { parseRule, readRules, type Rule } from '../../config/core-rules.ts'
import { findSetting } from '../../config/find.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { plural } from '../../base/terminal.ts'
import { ASSET_SEND_MS, GC_GRACE_MS, ARTIFACTS_SHOWN_MAX } from '../../artifact/limits.ts'
import { printableAll } from '../../base/printable.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { command, dirOf, repeated } from '../define.ts'
import { findRun, type FoundRun } from '../../reader/find-run.ts'
import { commandSources } from '../options/sources.ts'
import { ruleFor } from '../../artifact/retention/core-retention.ts'
import type { MetricsUpdate, Version } from '../../artifact/types.ts'
import { restoreReadState } from '../../query/restore.ts'
import { finiteOnly, VersionValues } from '../../query/versions/version-values.ts'
import { whoAmI, withStore } from '../../reader/artifacts/open.ts'
import { projectOf, REMOTE_OPTION, remoteUrlOf, type RemoteFlags } from './remote-option.ts'
import { withRemote } from '../../reader/artifacts/remote.ts'
import { contentsOf, runsWithAssets, type RunAssets, neededBy } from './runs.ts'
import { cleanSnapshots } from '../../artifact/store/snapshot-cleanup.ts'
import { wallMs } from '../../base/clock.ts'
import { gcText, size } from './text.ts'
import { readChosen, takesVersions, versionsFor } from '../../backend/index.ts'
import type { Ledger } from '../../ledger/index.ts'
import { sideStreamOf } from '../../state/accounting/delivered.ts'

interface Flags extends RemoteFlags {
  dryRun?: true
  keep?: string[]
  grace?: string
  assetsOf?: string[]
  strays?: true
  undelivered?: true
  json?: true
}

const sum = (sizes: ReadonlyMap<string, number>): number =>
  [...sizes.values()].reduce((all, one) => all + one, 0)
const HOUR_MS = 3_600_000

export const gcCommand = (): Command => command('gc')
  .summary('Remove old versions and unreferenced files')
  .description('Remove versions that no retention rule keeps. A later gc deletes files that have been '
    + 'unreferenced for a day.')
  .option('--dry-run', 'Show what would be removed, why the rest is kept and how much space would be freed')
  .option('--keep <RULE>', 'Apply this retention rule instead of the keep setting (repeatable)', repeated)
  .option('--project <P>',
    'Apply the rules to this project only (default: the project setting, otherwise all)')
  .option('--undelivered', 'Allow removing versions that a backend has not received yet')
  .option('--grace <H>', `Keep unreferenced files for this many hours (default: ${GC_GRACE_MS / HOUR_MS})`)
  .option('--assets-of <RUN>', 'Also remove the assets of this finished run (repeatable)', repeated)
  .option('--strays', 'Also remove files that belong to no version or run in this directory')
  .option(...REMOTE_OPTION)
  .option('--json', 'Print one JSON object: versions, frees, freed, waiting, strays')
  .addHelpText('after', '\nThe first rule that matches a name applies (* is a wildcard). Without a match, '
    + 'all versions are kept.\n'
    + "  'net: last 5'                  the newest complete versions\n"
    + "  'net: best 3 min val/loss'     by a metric at the version's own step; min or max\n"
    + "  'net: younger 7d'              other units: min, h, w\n"
    + "  'ckpt*: last 2, best 1 max acc, younger 12h'\n"
    + 'Always kept: the newest version, versions with an alias, versions that a live run uses, undelivered\n'
    + "versions, and the inputs of kept versions. Rules apply to each project separately. 'best' keeps\n"
    + 'versions that lack the metric; if all lack it, gc fails and removes nothing.\n'
    + "'last' and 'best' skip the versions that a rewind has abandoned.\n\nExample:\n"
    + "  rankzero artifacts gc --dry-run --keep 'net: last 5'")
  .action(async (flags: Flags) => {
    const [report, strays, snapshots = 0] =
      remoteUrlOf(flags) === undefined ? inStore(flags) : await inBucket(flags)
    const hint = strays.size === 0 || flags.strays === true ? ''
      : `${size(sum(strays))} in ${plural(strays.size, 'file')} not used by any version or run here: remove `
        + 'with --strays\n'
    const snapshotHint = snapshots === 0 ? ''
      : `${plural(snapshots, 'snapshot')} of run.artifact() not used by any run here: remove with --strays\n`
    process.stdout.write(flags.json === true ? `${JSON.stringify(jsonOf(report, strays))}\n`
      : gcText(printableAll(report), flags.dryRun === true) + hint + snapshotHint)
  })

type Options = Omit<GcOptions, 'now'>
type Result = [report: GcReport, strays: ReadonlyMap<string, number>, straySnapshots?: number]

function inStore(flags: Flags): Result {
  const dir = dirOf(flags)
  const runs = [...runsWithAssets(dir)]
  const { given, ...options } = optionsOf(dir, flags, runs)
  const [report, strays] = withStore(dir, (registry) => {
    const recomputed = recomputeMetrics(registry.list(), options.rules, runs)
    return act(registry, flags, { ...options, recomputed }, given)
  }, flags.dryRun !== true)
  if (flags.dryRun === true) return [report, strays]
  return [report, strays, collectSnapshots(dir, runs, { ...options, strays: flags.strays === true })]
}

/** A bucket has no strays: its index names all that is needed. */
async function inBucket(flags: Flags): Promise<Result> {
  const { collectRemote } = await import('../../artifact/remote/gc.ts')
  const { inRunsBucket } = await import('./gc-bucket.ts')
  const runs = flags.remote === undefined ? [...runsWithAssets(dirOf(flags))] : []
  const living = runs.filter(({ lives }) => lives).map(({ run }) => run)
  const options = {
    ...flags.remote === undefined && { runs: new Map(runs.map(({ run, lives }) => [run, lives])) },
    ...flags.undelivered !== true && { undelivered: undeliveredIn(runs) },
    rules: rulesOf(flags).map(parseRule), graceMs: graceOf(flags, living), assetsOf: flags.assetsOf ?? [],
    who: whoAmI(), isDry: flags.dryRun === true, project: projectOf(flags),
  }
  if (flags.remote === undefined) return [await inRunsBucket(dirOf(flags), options), new Map()]
  return [await withRemote(flags.remote, commandSources(), (one) => collectRemote(one, options)), new Map()]
}

function act(
  registry: Registry, flags: Flags, options: Options, given: ReadonlyMap<string, string>,
): Result {
  const strays = registry.strays(options)
  const besides = new Map(given)
  if (flags.strays === true) for (const digest of strays.keys()) besides.set(digest, 'stray')
  const all = { ...options, besides }
  return [flags.dryRun === true ? registry.foresee(all) : registry.gc(all), strays]
}

function graceOf({ grace }: Flags, living: readonly string[]): number {
  const ms = grace === undefined ? GC_GRACE_MS : Number(grace) * HOUR_MS
  if (!(ms >= 0)) throw new RankzeroError('USAGE', `invalid --grace '${grace}'`,
    'specify a number of hours, such as --grace 24')
  if (ms > ASSET_SEND_MS || living.length === 0) return ms
  throw new RankzeroError('USAGE',
    `--grace ${grace} is shorter than an upload may take, and run ${living[0]} is still live`,
    `wait for the run to end, finish it with rankzero sync, or set --grace above ${ASSET_SEND_MS / HOUR_MS}`)
}

function optionsOf(
  dir: string, flags: Flags, runs: readonly RunAssets[],
): Options & { given: Map<string, string> } {
  const living = runs.filter(({ lives }) => lives).map(({ run }) => run)
  const forgotten = new Set((flags.assetsOf ?? []).map((run) => findRun(dir, run).run))
  const stillLives = living.find((run) => forgotten.has(run))
  if (stillLives !== undefined) {
    throw new RankzeroError('USAGE', `run ${stillLives} has not ended or has undelivered data`,
      `finish it first: rankzero sync ${stillLives}`)
  }
  const contents = (some: readonly RunAssets[]): string[] =>
    some.flatMap(({ assets, listings }) => [...contentsOf(assets).keys(), ...listings])
  return {
    rules: rulesOf(flags).map(parseRule), graceMs: graceOf(flags, living), who: whoAmI(),
    project: projectOf(flags), lives: (owner) => living.includes(owner),
    ...flags.undelivered !== true && { undelivered: undeliveredIn(runs) },
    assets: new Set(contents(runs.filter(({ run }) => !forgotten.has(run)))),
    given: new Map(runs.filter(({ run }) => forgotten.has(run))
      .flatMap((one) => contents([one]).map((digest) => [digest, `asset of ${one.run}`]))),
  }
}

function rulesOf({ keep }: Flags): string[] {
  if (keep === undefined) return findSetting('keep', commandSources()).value
  try {
    return readRules(keep)
  } catch (error) {
    throw new RankzeroError('USAGE', `--keep: ${messageOf(error)}`, 'see rankzero artifacts gc --help')
  }
}

const jsonOf = ({ verdicts, ...report }: GcReport, strays: ReadonlyMap<string, number>): object => ({
  versions: verdicts.map(({ version: { name, project, version, bytes, digest, abandoned }, keep, rule }) => ({
    name, project, version, bytes, digest, abandoned, stays: keep.length > 0, why: keep,
    rule: rule?.text ?? null,
  })),
  ...report, strays: { contents: strays.size, bytes: sum(strays) },
})

// Recomputes the metrics of versions that registry format 1 stored. Those are the run's newest values at the
// time of the commit, which may be of a later step, so retention must not rank by them.

/** Covers the versions that a `best` rule ranks and whose run is still here. @throws RankzeroError LEDGER. */
function recomputeMetrics(
  versions: readonly Version[], rules: readonly Rule[], runs: readonly FoundRun[],
): MetricsUpdate[] {
  const wanted = versions.filter(({ name, metricsVerified }) =>
    !metricsVerified && (ruleFor(rules, name)?.best.length ?? 0) > 0)
  return runs.flatMap((found) => {
    const own = wanted.filter(({ run }) => run === found.run)
    return own.length === 0 ? [] : neededBy(found, (ledger) => {
      const state = restoreReadState(ledger)
      for (const entry of ledger.entries(state.pos + 1)) state.apply(entry)
      return own.flatMap(({ name, version, run, step }) => {
        if (step === null) return []
        const save = state.savedSteps.saves.get(step)
          ?.find((one) => one.name === name && one.version === version)
        if (save === undefined) return []
        const metrics = finiteOnly(new VersionValues(ledger, state).of(save, step).metrics)
        return [{ name, version, run, step, metrics }]
      })
    })
  })
}

// The part of `gc` that removes snapshots which no run has cleaned up.

interface SnapshotGcOptions {
  graceMs: number
  /** Also remove finished snapshots. Their run may be on another node, so that takes the user's word. */
  strays: boolean
}

function mayNeedSnapshots({ dir, lives }: RunAssets): boolean {
  const pending = readStatus(dir)?.artifacts?.pending ?? []
  return lives || pending.length >= ARTIFACTS_SHOWN_MAX || pending.some(({ error }) => error === undefined)
}

/** Returns how many finished snapshots remain that no run of this directory waits for. */
function collectSnapshots(
  dir: string, runs: readonly RunAssets[], options: SnapshotGcOptions,
): number {
  const before = wallMs() - options.graceMs
  const mayBeNeeded = runs.some(mayNeedSnapshots)
  let strays = 0
  cleanSnapshots(dir, ({ state, changedAt }) => {
    if (changedAt > before || (state !== 'unfinished' && mayBeNeeded)) return false
    if (state !== 'finished' || options.strays) return true
    strays++
    return false
  })
  return strays
}

// The versions that runs have logged and their backends have yet to get, so that `gc` keeps them.

/** By the digest of a version: who waits for it, in words. @throws RankzeroError LEDGER. */
const undeliveredIn = (runs: readonly FoundRun[]): Map<string, string> =>
  new Map(runs.filter(mayWait).flatMap((found) => neededBy(found, (ledger) => pendingIn(ledger, found.run))))

function mayWait({ dir }: FoundRun): boolean {
  const status = readStatus(dir)
  return status?.state !== 'ended' || status.backends.some(({ versions }) => (versions?.pending ?? 0) > 0)
}

function pendingIn(ledger: Ledger, run: string): [digest: string, reason: string][] {
  const backends = Object.keys(readChosen(ledger.meta())).filter(takesVersions)
  if (backends.length === 0) return []
  const state = restoreReadState(ledger, {}, false)
  for (const entry of ledger.entries(state.pos + 1)) state.apply(entry)
  return backends.flatMap((backend) => {
    const { settled } = state.standing(sideStreamOf(backend, 'versions'))
    const reason = `${backend} has not received it (rankzero sync ${run})`
    return versionsFor(backend, state.artifacts.complete).slice(settled)
      .map(({ digest }): [string, string] => [digest, reason])
  })
}
