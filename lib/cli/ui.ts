import { once } from 'node:events'
import { existsSync, statSync } from 'node:fs'
import { resolve, dirname } from 'node:path'
import type { Command } from 'commander'
import { dirToRead } from '../base/bucket-dir.ts'
import { wallMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { count, plural, say } from '../base/terminal.ts'
import { openSource } from '../ledger/source.ts'
import {
  ENDED_VIEWERS_MAX, SAVED_MEDIA_MB, SAVED_MEDIA_MB_MAX, SAVED_RUNS_MAX, UI_PORT,
} from '../ui/limits.ts'
import {
  findView, linkTo, linkToSaved, type ListHints, reportOfView, type RunSource, savedPage, type SavedView,
  serve,
} from '../ui/index.ts'
import { UI_DOWNLOAD_MS } from '../ui/limits.ts'
import { command, dirOf, repeated, type Shared } from './define.ts'
import { announce, linkOf } from './ui-links.ts'
import { TableViewer } from './ui-viewer.ts'
import { statusPath } from '../ledger/run-paths.ts'
import { readEdits } from '../query/edits.ts'
import { readRun } from '../reader/run-summary.ts'
import { findRun, listRuns, nameOf, noRuns, runsAmong, type FoundRun } from '../reader/find-run.ts'
import { pageOf, viewOf } from '../ui/model/core-link.ts'
import { fileSink, streamSink } from './io/sink.ts'
import { managerOf } from './manage/index.ts'
import { verdictOf } from '../reader/verdict.ts'
import { Viewer } from '../reader/status-watcher.ts'
import { lookWithAssets } from '../reader/missing-assets.ts'

interface Flags extends Shared {
  port: string
  host: string
  allowHost?: string[]
  token: boolean
  readOnly?: true
  basePath: string
  notebook?: true
  save?: string
  view?: string
  mediaLimit: string
}

export const uiCommand = (): Command =>
  command('ui')
    .description(
      'Serve a web dashboard that shows the runs in a directory and updates their charts live.',
    )
    .argument('[RUN...]', 'Runs to open in the same charts, or a directory of runs (default: the workspace)')
    .option('--port <N>', 'Port to listen on; if it is in use, the next free one', String(UI_PORT))
    .option('--host <ADDRESS>', 'Address to listen on', 'localhost')
    .option('--no-token', 'Let anyone who can reach the port read the runs; changes need the write token')
    .option('--read-only', 'Refuse all changes to runs and saved views, and print only the read token')
    .option('--base-path <PATH>', 'Also serve under this path of a reverse proxy; {port} is the port', '/')
    .option('--notebook', 'Serve a read-only frame for rankzero.show() until stdin closes')
    .option('--allow-host <NAME>', 'With --no-token, also accept this host name; repeatable', repeated)
    .option('--save <FILE>', 'Save the dashboard and its data as a standalone HTML file; - for stdout')
    .option('--view <NAME>', 'Open this saved view, or with --save make it the report')
    .option('--media-limit <MB>', 'With --save, embed at most this much media', String(SAVED_MEDIA_MB))
    .addHelpText(
      'after',
      `
The links contain access tokens because other users of this machine can connect to local ports. The first
can change and delete runs; share the read-only one. Press Ctrl-C to stop the server.

Examples:
  rankzero ui latest
  rankzero ui latest --save report.html`,
    )
    .action(async (names: string[], flags: Flags) => {
      const { dir, opened } = locate(names, flags)
      if (flags.view !== undefined && opened.length > 0) {
        throw new RankzeroError('USAGE', 'a saved view has its own runs', 'omit either RUN or --view')
      }
      const view = flags.view === undefined ? undefined : findView(dir, flags.view)
      if (flags.save !== undefined) return save(dir, opened, flags.save, mediaLimitOf(flags.mediaLimit), view)
      const { host, token: hasToken, allowHost = [] } = flags
      const isEmbedded = flags.notebook === true
      const isReadOnly = flags.readOnly === true || isEmbedded
      for (const parent of [dir, ...opened.map((one) => dirname(one.dir))]) openSource(parent, UI_DOWNLOAD_MS)
      const served = await serve({
        source: sourceOf(dir, (hints) => allOf(dir, opened, hints)),
        host,
        port: portOf(flags.port),
        hasToken,
        allowed: allowHost,
        manager: isReadOnly ? null : managerOf((id) => listed(dir, opened, id)),
        basePath: checkedBasePath(flags.basePath),
        isEmbedded,
      })
      const hash = flags.view !== undefined ? linkToSaved(flags.view)
        : opened.length === 0 ? '' : linkTo(opened.map(nameOf))
      const ends = [once(process, 'SIGINT'), once(process, 'SIGTERM')]
      if (isEmbedded) {
        process.stdout.write(`${linkOf(served, host, served.tokens.read)}${hash}\n`)
        // The pipe closes however the kernel ends.
        ends.push(once(process.stdin.resume(), 'end'))
      } else announce(served, { host, hasToken, isReadOnly, hash })
      await Promise.race(ends)
      if (isEmbedded) process.stdin.destroy()
      served.close()
    })

/** A single argument that names no run may be the directory of the runs, as for `tensorboard --logdir`. */
function locate(names: readonly string[], flags: Flags): { dir: string; opened: FoundRun[] } {
  const dir = dirOf(flags)
  try {
    return { dir, opened: names.map((name) => findRun(dir, name)) }
  } catch (error) {
    const isUnknown = error instanceof RankzeroError && error.code === 'NO_SUCH_RUN'
    if (!isUnknown || names.length > 1 || flags.dir !== undefined) throw error
    const path = names[0]!
    if (existsSync(path) && statSync(path).isDirectory()) return { dir: dirToRead(resolve(path)), opened: [] }
    throw path.includes('/') && !existsSync(dir) ? noRuns(path) : error
  }
}

function checkedBasePath(text: string): string {
  if (!/[?#\\]|:\/\/|(^|\/)\.\.?(\/|$)/.test(text)) return text
  throw new RankzeroError('USAGE', `--base-path is '${text}'`, 'specify only a path, such as /rankzero')
}

function portOf(text: string): number {
  const port = Number(text)
  if (/^\d{1,5}$/.test(text) && port < 65_536) return port
  throw new RankzeroError('USAGE', `--port is '${text}'`, 'specify 0 to 65535; 0 selects a free port')
}

function mediaLimitOf(text: string): number {
  if (/^\d+(\.\d+)?$/.test(text) && Number(text) <= SAVED_MEDIA_MB_MAX) return Number(text)
  throw new RankzeroError('USAGE', `--media-limit is '${text}'`, `specify 0 to ${SAVED_MEDIA_MB_MAX} (MB)`)
}

/** Without `opened`, the runs of the saved `view`, or the newest that are not archived. */
async function save(
  dir: string, opened: readonly FoundRun[], path: string, mediaMb: number, view?: SavedView,
): Promise<void> {
  const found = opened.length > 0 ? opened : listRuns(dir)
  if (found.length === 0) throw noRuns(dir)
  const report = view === undefined ? null : await reportOfView(sourceOf(dir, () => found), view)
  const all = found.filter((one) =>
    report?.runs.has(nameOf(one)) ?? (opened.length > 0 || readEdits(one.dir)?.archived !== true))
  if (all.length === 0 && report === null) {
    throw new RankzeroError(
      'NO_SUCH_RUN',
      'all runs are archived, so no report was saved',
      'name the runs to save',
    )
  }
  if (all.length === 0 && pageOf(viewOf(report?.link ?? '')) !== 'artifacts') {
    throw new RankzeroError('NO_SUCH_RUN', 'the view shows no run', 'open it, select runs and save it again')
  }
  const chosen = all.slice(-SAVED_RUNS_MAX)
  if (chosen.length < all.length) {
    say(`saving only the newest ${chosen.length} of ${count(all.length)} runs; pass run IDs to save others`)
  }
  const sink = path === '-' ? streamSink(process.stdout) : fileSink(resolve(path))
  try {
    const { page, omitted } = await savedPage(
      sourceOf(dir, () => chosen),
      opened.map(nameOf),
      mediaMb,
      report?.link,
    )
    await sink.write(page)
    await sink.end()
    if (omitted !== '') say(`the report ${omitted}; --media-limit sets the size limit`)
    if (path !== '-') {
      const size = `${(page.length / 1e6).toFixed(1)} MB`
      const what = chosen.length === 0 ? 'the view was' : plural(chosen.length, 'run')
      say(`${what} saved to ${path} (${size}); open it in any browser`)
    }
  } catch (error) {
    sink.discard()
    throw error
  }
}

/** Those that were named may lie elsewhere than below `dir`. */
function allOf(dir: string, opened: readonly FoundRun[], { only, isKnown }: ListHints = {}): FoundRun[] {
  const found = only === undefined ? listRuns(dir, isKnown) : runsAmong(resolve(dir), only)
  if (opened.length === 0) return found
  const dirs = new Set(found.map((one) => one.dir))
  return [...found, ...opened.filter((one) => !dirs.has(one.dir) && existsSync(one.dir))]
}

function listed(dir: string, opened: readonly FoundRun[], id: string): FoundRun {
  const found = allOf(dir, opened, { only: [id] }).findLast((one) => nameOf(one) === id)
  if (found !== undefined) return found
  throw new RankzeroError('NO_SUCH_RUN', `run ${id} no longer exists`, 'reload the dashboard')
}

function sourceOf(dir: string, all: (hints?: ListHints) => readonly FoundRun[]): RunSource {
  /** As they were listed last: to look for each of thousands among all of them would take a minute. */
  let known = new Map<string, FoundRun>()
  const find = (id: string): FoundRun => known.get(id) ?? findRun(dir, id)
  // Kept while a run is live, so that a ledger that must be replayed for its metrics is read only once.
  const viewers = new Map<string, Viewer>()
  const viewerOf = (found: FoundRun): Viewer => {
    const viewer = viewers.get(found.dir) ?? new TableViewer(found)
    viewers.set(found.dir, viewer)
    return viewer
  }
  // The viewers of the ended runs that were used last are kept too, since a page asks several times.
  const ended = new Set<string>()
  const release = (found: FoundRun, state: string): void => {
    ended.delete(found.dir)
    if (state === 'ended') ended.add(found.dir)
    for (const oldest of [...ended].slice(0, -ENDED_VIEWERS_MAX)) {
      ended.delete(oldest)
      viewers.delete(oldest)
    }
  }
  return {
    dir,
    list(hints) {
      const listed = new Map(all(hints).map((one) => [nameOf(one), one]))
      if (hints?.only === undefined) known = listed
      else for (const [id, one] of listed) known.set(id, one)
      return [...listed].map(([id, one]) => ({ id, dir: one.dir }))
    },
    read: async (id) => {
      const found = find(id)
      const read = await readRun(found, viewerOf(found))
      release(found, read.summary.state)
      return read
    },
    status: async (id, isBrief = false) => {
      const found = find(id)
      const viewer = isBrief && existsSync(statusPath(found.dir)) ? new Viewer(found) : viewerOf(found)
      const status = lookWithAssets(found, await viewer.picture(!isBrief))
      release(found, status.state)
      return { ...status, verdict: verdictOf(status, wallMs()) }
    },
  }
}
