import { dirname, resolve } from 'node:path'
import { Option, type Command } from 'commander'
import { findSetting } from '../../config/find.ts'
import { EXIT, RankzeroError } from '../../base/errors.ts'
import { count, plural, say } from '../../base/terminal.ts'
import { readEndpoint, readStatus } from '../../ledger/run-directory.ts'
import { lockDirsOf, readBegun } from '../../lock/meeting.ts'
import { printable, printableAll } from '../../base/printable.ts'
import { backendReport } from '../../record/omissions.ts'
import { ownCli } from '../../daemon/spawn.ts'
import { mustAnswer } from '../../base/disk-guard.ts'
import { command, dirOf, type Exit, type Shared } from '../define.ts'
import type { Delivered, Target } from './deliver.ts'
import { elsewhere } from '../status/text.ts'
import { findLeftovers, type Leftover } from './leftovers.ts'
import { addBackends, checkNames } from '../options/backend-names.ts'
import { commandSources } from '../options/sources.ts'
import { findRun, formerOf, listRuns, onlyOne, parentOf, type FoundRun } from '../../reader/find-run.ts'

interface Flags extends Shared {
  all?: true
  from?: string
  key?: string
  join?: string
  backend?: string
  fresh?: true
  json?: true
}

export const syncCommand = (exit: Exit): Command =>
  command('sync')
    .description('Deliver the data that an ended or interrupted run left on this node, and finish the run.')
    .argument('[RUN...]', 'Run IDs, keys, names, directories, or latest (the default)')
    .option('--all', 'Sync every run in --dir, including pending data that has no run directory yet')
    .option(
      '--backend <B,...>',
      'Also send the run to these backends, which it keeps from then on',
      addBackends,
    )
    .addOption(
      new Option(
        '--fresh',
        'With --backend, send only the surviving rows, to a new run in the tracker',
      ).conflicts(['all', 'from', 'key', 'join']),
    )
    .option('--from <DIR>', 'Deliver pending data from DIR, whose file system has no locks, to --dir')
    .option('--key <K>', 'Deliver the run under run key K, if its original key was refused')
    .option('--join <DIR>', 'Merge in DIR, a run directory of the same run from another node')
    .option(
      '--json',
      'Print one JSON object per run: run, dir, state, status, points, delivered, sent, pending, lost',
    )
    .addHelpText(
      'after',
      `
For each run, sync prints the state, the final status, and the number of points delivered by this call, still
pending, and lost. A point counts as delivered once, whether it reached the ledger, backends or both. In JSON,
that is points; delivered counts the ledger alone, and sent adds up the backends. A point counts as pending
until it is in the ledger, then once for each backend that has not accepted it.

Runs whose processes are still alive are skipped. The exit status is 4 if data is still
pending, and sync names the place of any on this node. Data that a backend has rejected or that was
downsampled is named on stderr, and in the JSON fields rejected and omissions.

sync then builds or repairs the derived files that make long runs fast to read: snapshots, Parquet segments
and chart summaries. If it is interrupted, the next sync continues where it stopped.

The run directory may have been renamed, moved or copied since the run was killed. If there are several
copies, one receives the pending data and the others are updated to match it.

If the head node is permanently lost:
  - With a shared run directory, run sync on any node to complete the run.
  - Without one, run sync on each surviving node. Each creates a run directory with the same run ID and that
    node's pending data; rankzero status reports the records that are stored elsewhere. Then make the
    directories accessible from one node and merge them, naming the head node's first if you recovered it:
      rankzero sync RUN_DIRECTORY --join OTHER_RUN_DIRECTORY
    Alternatively, copy .pending/ from all nodes into one directory before the first sync.

Examples:
  rankzero sync --all --dir ./rankzero
  rankzero sync llama --backend mlflow`)
  .action((names: string[], flags: Flags) => sync(names, flags, exit))

async function sync(names: string[], flags: Flags, exit: Exit): Promise<void> {
  if (flags.key !== undefined && names.length !== 1) {
    throw new RankzeroError('USAGE', '--key needs one RUN', 'specify the run whose key was refused')
  }
  if (flags.all === true && names.length > 0) {
    throw new RankzeroError('USAGE', `--all and RUN ${names[0]} cannot be used together`,
      'use only one of them')
  }
  const dir = dirOf(flags)
  const backends = [...new Set(flags.backend?.split(',').map((name) => name.trim()))]
  checkNames(backends)
  if (flags.fresh) return sendFresh(names, dir, backends, flags, exit)
  const from = flags.from === undefined ? null : resolve(flags.from)
  if (flags.join !== undefined) {
    if (names.length !== 1) {
      throw new RankzeroError('USAGE', '--join needs one RUN', 'specify the run to merge into')
    }
    const { joinRuns } = await import('./join.ts')
    joinRuns(findRun(dir, names[0]), findRun(dirname(resolve(flags.join)), resolve(flags.join)))
  }
  const { deliverRun } = await import('./copies.ts')
  const { hasInbox, recoverVersions, reindexAndUpload } = await import('./reindex.ts')
  const cli = ownCli(process.env)
  const lockDirs = lockDirsOf(findSetting('lockDir', commandSources()))
  const brought = new Set<string>()
  const synced: FoundRun[] = []
  const { all = false, key = null } = flags
  const planned = await targets({ dir, from, names, all, key, lockDirs })
  const { addTo, suggestBackends, wasAdded } = await import('./new-backends.ts')
  if (backends.length > 0) await addTo(planned, backends)
  for (const { others, ...target } of planned) {
    const { left } = target
    const place = { cli, lockDirs, env: process.env, dir: target.parent }
    if (target.runDir !== null && await hasInbox(target.runDir)) target.isChanged = true
    if (target.runDir !== null && await recoverVersions(target.runDir)) target.isChanged = true
    // Two directories of one run name the same.
    const nameOf = (part: Leftover | null): string => `${target.run} ${part?.meeting}`
    let one = await deliverRun(place, { ...target, left: brought.has(nameOf(left)) ? null : left })
    for (const other of others) {
      if (one.state !== 'ended' || brought.has(nameOf(other))) continue
      const next = await deliverRun(place, { ...target, left: other, meeting: other.meeting })
      const [delivered, sent] = [one.delivered + next.delivered, one.sent + next.sent]
      one = { ...next, delivered, sent, points: one.points + next.points }
    }
    for (const part of [left, ...others]) brought.add(nameOf(part))
    process.stdout.write(flags.json === true ? `${JSON.stringify(one)}\n` : line(printableAll(one)))
    const { backends: all = [] } = (one.dir === null ? null : readStatus(one.dir)) ?? {}
    for (const { name, link } of all) if (link && backends.includes(name)) say(printable(`${name}: ${link}`))
    backendReport(all).forEach(say)
    if (one.remedy !== undefined) say(`to do: ${one.remedy}`)
    const isWhole = one.pending === 0 && one.state === 'ended' && one.error === undefined
    if (!wasAdded(one, backends) || (one.state !== 'live' && !isWhole)) exit(EXIT.pending)
    if (one.state !== 'live' && one.run !== null && one.dir !== null) {
      synced.push({ run: one.run, dir: one.dir })
    }
  }
  suggestBackends(synced, [
    ...(all ? ['--all'] : synced.map(({ run }) => run)),
    ...(flags.dir ? ['--dir', flags.dir] : []),
  ])
  // Last, so that no delivery waits for it.
  for (const found of synced) if (!await reindexAndUpload(found, lockDirs[0]!)) exit(EXIT.pending)
}

async function sendFresh(
  names: string[],
  dir: string,
  backends: string[],
  flags: Flags,
  exit: Exit,
): Promise<void> {
  const { mustTakeRows, mustWork, syncFresh } = await import('./new-backends.ts')
  mustTakeRows(backends)
  const runs = (names.length > 0 ? names : ['latest']).map((name) => findRun(dir, name))
  await mustWork(backends)
  for (const found of runs) if (!await syncFresh(found, backends, flags.json === true)) exit(EXIT.pending)
}

interface Wanted {
  dir: string
  /** Where runs were to be and cannot be; null: what waits is for `dir`. */
  from: string | null
  names: readonly string[]
  all: boolean
  key: string | null
  lockDirs: readonly string[]
}

/** `others`: what further jobs of the run have left, each under its own rendezvous ID. */
type Planned = Target & { others: Leftover[] }

/** Whom to deliver for: named runs, or every run and every meeting that left something. */
async function targets({ dir, from, names, all, key, lockDirs }: Wanted): Promise<Planned[]> {
  const every = all || (from !== null && names.length === 0)
  const sought = every ? listRuns(dir)
    : (names.length > 0 ? names : ['latest']).map((name) => seek(dir, name))
  const runs = sought.filter((one) => 'run' in one)
  // What waited on disk when a run was killed stays there when its directory is moved.
  const others = runs.flatMap((found) => [parentOf(found), formerOf(found)])
  const parents = [...new Set([dir, ...from === null ? [] : [from], ...others])]
  await mustAnswer(parents)
  const { leftovers, damaged } = findLeftovers(parents, process.env)
  for (const text of damaged) say(`skipping an unreadable file: ${text}`)
  const target = (found: FoundRun): Planned => {
    const { run, dir: runDir } = found
    const meeting = readEndpoint(runDir)?.meeting
    // A run that could not be opened, on a full disk say, has no endpoint and never told its ranks its id.
    const began = (one: Leftover): boolean => lockDirs.some((at) => readBegun(at, one.meeting)?.run === run)
    // Live ones come first, because the run is then skipped.
    const [left = leftovers.find(began) ?? null, ...others] = leftovers
      .filter((one) => one.meeting === meeting || one.run === run || one.runs.has(run))
      .toSorted((a, b) => b.live - a.live || Number(b.meeting === meeting) - Number(a.meeting === meeting))
    const parent = parentOf(found)
    const former = left !== null && left.dir === from ? from : formerOf(found)
    const meetings = [left ?? [], others].flat().map((one) => one.meeting)
    const first = left?.meeting ?? meeting ?? null
    return { parent, former, run, runDir, left, others, meeting: first, meetings, key }
  }
  const found = new Map(runs.map((one) => [one, target(one)]))
  const taken = new Set([...found.values()].flatMap(({ left, others }) => [left, ...others]))
  // A run that never got a directory is known by what its processes left.
  const lost = leftovers.filter((left) => left.dir === (from ?? dir) && !taken.has(left))
  const orphans = lost.map((left): Planned => ({
    parent: dir, former: left.dir, run: left.run, runDir: null, left, others: [], meeting: left.meeting, key,
  }))
  if (all) return [...found.values(), ...orphans]
  if (every) return [...[...found.values()].filter(({ left }) => left?.dir === from), ...orphans]
  return sought.flatMap((one) => 'run' in one ? found.get(one)! : amongOrphans(one, orphans, dir))
}

interface Missing { part: string; error: RankzeroError }

function seek(dir: string, part: string): FoundRun | Missing {
  try {
    return findRun(dir, part)
  } catch (error) {
    if (error instanceof RankzeroError && error.code === 'NO_SUCH_RUN') return { part, error }
    throw error
  }
}

function amongOrphans({ part, error }: Missing, orphans: readonly Planned[], dir: string): Planned[] {
  const named = orphans.flatMap((target) => target.run === null ? [] : [{ run: target.run, target }])
  const found = part === 'latest' ? [...orphans] : [onlyOne(part, named, dir)?.target].filter((one) => !!one)
  if (found.length === 0) throw error
  return found
}

function line(one: Delivered): string {
  const end = one.status === null ? one.state : `${one.state}, ${one.status}`
  const { run, meeting, points, pending, lost, error } = one
  // It never got as far as books.
  const name = run ?? `(no run yet, rendezvous ID ${meeting})`
  if (one.state === 'none' && error !== undefined) return `${name}  ${error}\n`
  const books = `${plural(points, 'point')} delivered, ${count(pending)} pending, `
    + `${count(lost)} lost${rejectedText(one)}`
  const why = error === undefined ? '' : `; ${error}`
  const parts = one.dir === null ? null : elsewhere(readStatus(one.dir)?.members ?? [], one.dir)
  const told = parts === null ? '' : `; ${parts}`
  return `${name}  ${end}: ${books}${why}${told}\n`
}

const rejectedText = ({ omissions = [] }: Delivered): string => omissions
  .filter(({ cause, count: n }) => cause === 'rejected' && n > 0)
  .map(({ backend, unit, count: n }) => `, ${plural(n, unit)} rejected by ${backend}`).join('')
