import type { Command } from 'commander'
import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { STATUS_REDRAW_MS } from '../limits.ts'
import { printableAll } from '../../base/printable.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { command, dirOf, repeated, type Shared } from '../define.ts'
import { withAxes, type AxisLabel } from './axes.ts'
import { blockedByDisk, blockedStatus, findRunOrFault } from './disk-fault.ts'
import { lookAt, type ShownStatus } from '../../reader/live-status.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import type { Size } from './screen.ts'
import { statusText } from './text.ts'
import { Patience, Viewer } from '../../reader/status-watcher.ts'
import { lookWithAssets } from '../../reader/missing-assets.ts'

interface StatusFlags extends Shared {
  watch?: true
  metric?: string[]
  json?: true
  allLaunches?: true
}

export const statusCommand = (): Command => command('status')
  .description('Show the state, ranks, metrics, failures and backend backlog of a live or ended run.')
  .argument('[RUN]', 'Run ID, key, name, directory, or latest', 'latest')
  .option('--watch', 'Refresh until the run ends, fitting the output to the terminal')
  .option('--metric <GLOB>', 'Show only metrics that match GLOB; * also matches /; repeatable', repeated)
  .option('--all-launches', 'Include the processes and failures of old launches; reads the ledger')
  .option('--json', 'Print one JSON object; with --watch, print one line per change')
  .addHelpText('after', `
Rank columns:
  role       shown if the run has roles
  rank       rank within the role
  attempt    1 for the rank's first process, incremented at each restart
  state      live, ended, or how the process failed
  step       highest step since the rank last went back, or that of torch/*
  logged     points accepted by log()
  pending    logged points that the aggregator has not received yet
  lag        age of the last record
  host, pid  where the process runs

Metric columns:
  step       latest step; in a live run, the latest with all ranks; * marks a row that is not closed yet
  value      value reduced over all ranks
  min, max   lowest and highest value, and the rank that logged it
  ranks      ranks that contributed to the row / ranks expected
  axis       the declared x axis, and its value at that step

The health line appears only if there is a problem: a hang, missing ranks, or the first NaN of a metric.
Stragglers are listed under findings.

States that need attention:
  interrupted  the run has not ended and none of its processes is alive; finish it with rankzero sync
  recovering   the aggregator has exited, and another process of the run can restart it
  silent       the aggregator is on another host and has not updated the status recently
--watch keeps waiting while the run may still resume.

Example:
  rankzero status latest --watch`)
  .action(async (run: string, flags: StatusFlags) => {
    const found = findRunOrFault(dirOf(flags), run)
    const view: View = { found, json: flags.json === true, glob: flags.metric?.join(' or ') }
    const viewer = new Viewer(found, flags.metric ?? (view.json ? '*' : undefined), flags.allLaunches)
    if (flags.watch === true) return watch(view, viewer)
    process.stdout.write((await shownNow(view, viewer)).text)
  })

/** Checked here and not stored in status.json, because derived files can be built or deleted at any time. */
async function pictureOf(
  { dir }: FoundRun, viewer: Viewer,
): Promise<(RunStatus & Pick<ShownStatus, 'unindexed'>) | null> {
  const picture = await viewer.picture(true)
  if (picture?.state !== 'ended') return picture
  const { isUnindexed } = await import('../../query/status/unindexed.ts')
  return isUnindexed(dir) ? { ...picture, unindexed: true } : picture
}

async function shownNow(view: View, viewer: Viewer): Promise<ReturnType<typeof shown>> {
  const picture = await pictureOf(view.found, viewer)
  if (view.json || !Array.isArray(picture?.metrics)) return shown(view, picture)
  return withAxes(view.found.dir, picture, (x) => shown(view, picture, x))
}

export interface View {
  found: FoundRun
  json: boolean
  glob?: string | undefined
  /** Lays the status out for a terminal; by default, all is shown. */
  draw?: typeof statusText
}

/** @throws RankzeroError DAMAGED when the file is none of an aggregator. */
export function shown(
  { found, json, glob, draw = statusText }: View, picture?: RunStatus | null, x?: AxisLabel,
): { status: ShownStatus; text: string } {
  try {
    const status = lookWithDisk(found, picture)
    if (json) return { status, text: `${JSON.stringify(status)}\n` }
    // Notes may have several lines, and a field has one.
    const notes = status.notes?.replaceAll(/\s+/g, ' ')
    // Findings are made printable line by line, where they are shown.
    const printable = { ...printableAll({ ...status, ...notes && { notes } }), findings: status.findings }
    return { status, text: draw(printable, wallMs(), glob, x) }
  } catch (error) {
    const what = `the status file of run ${found.run} in ${found.dir} is damaged: ${messageOf(error)}`
    throw new RankzeroError('DAMAGED', what, 'use rankzero audit or rankzero export, which read the ledger')
  }
}

/** Under a full disk, status.json is outdated; the metrics are those that the viewer has selected. */
function lookWithDisk(found: FoundRun, picture?: RunStatus | null): ShownStatus {
  const blocked = blockedByDisk(found)
  if (blocked === null) return lookWithAssets(found, picture)
  const status = blockedStatus(found, { ...blocked, status: blocked.status ?? picture ?? null })
  const { metrics, metricCount } = picture ?? status
  return { ...lookAt(found, { ...status, metrics, metricCount }), remedy: blocked.remedy }
}

/** What is wrong, without the numbers that change all the time. */
function troublesOf({ health, findings }: ShownStatus): unknown {
  return [
    health?.missing, health?.hang?.ranks, health?.stragglers.map(({ rank }) => rank), health?.firstNaN.length,
    findings?.map(({ id, resolvedAt }) => [id, resolvedAt]),
  ]
}

/** Cursor home, then clear: no flicker, no scrolling. Meanwhile no line goes on in the next. */
const [CLEAR, DONE] = ['\u001b[?7l\u001b[H\u001b[J', '\u001b[?7h']

/** On a terminal one picture, redrawn; in a pipe a new one only when something changed. */
async function watch(view: View, viewer: Viewer): Promise<void> {
  const redraw = process.stdout.isTTY && !view.json
  // Its Unicode tables are slow to load.
  const screen = redraw ? await import('./screen.ts') : null
  const draw: View['draw'] = screen === null ? statusText
    : (status, now, ...rest) => screen.statusScreen(status, now, sizeOf(process.stdout), ...rest)
  const patience = new Patience()
  for (let last = ''; ; ) {
    const begun = monotonicMs()
    const { status, text } = await shownNow({ ...view, draw }, viewer)
    const mark = JSON.stringify([
      status.state, status.books, status.failed.length, status.members.length, troublesOf(status),
    ])
    if (redraw) process.stdout.write(CLEAR + text + DONE)
    else if (mark !== last) process.stdout.write(text)
    last = mark
    if (patience.isOver(status)) return
    // One that has to read much looks less often.
    const took = monotonicMs() - begun
    await sleep(Math.max(STATUS_REDRAW_MS - took, took))
  }
}

/** Some terminals of programs have no size. */
const sizeOf = ({ rows, columns }: Partial<Size>): Size => ({ rows: rows || 24, columns: columns || 80 })
