import type { Command } from 'commander'
import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { STATUS_REDRAW_MS } from '../limits.ts'
import { printableAll } from '../../base/printable.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { command, dirOf, type Shared } from '../define.ts'
import { blockedByDisk, blockedStatus, findRunOrFault } from './disk-fault.ts'
import { lookAt, type ShownStatus } from '../../reader/live-status.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { statusScreen, type Size } from './screen.ts'
import { statusText } from './text.ts'
import { Patience, Viewer } from '../../reader/status-watcher.ts'

interface StatusFlags extends Shared {
  watch?: true
  metric?: string
  json?: true
}

export const statusCommand = (): Command => command('status')
  .summary('key, state, final status, ranks, lag, failures, backlog per backend')
  .description('Shows a run, live or ended.')
  .argument('[RUN]', 'run id, run directory, or latest', 'latest')
  .option('--watch', 'redraw until the run has ended, as much as the terminal holds')
  .option('--metric <GLOB>', 'only metrics that match; * crosses /')
  .option('--json', 'one JSON object; with --watch one per line at each change')
  .addHelpText('after', `
Columns of the ranks:
  rank      global rank                  try      which life of this rank, over restarts
  state     live, ended, …               step     last step logged
  logged    points that log() took       pending  of these not yet at the aggregator
  lag       age of the last record       host     where it runs, with its pid
Line health, only when something is wrong: ranks that have stopped while others went on, ranks that are
  missing, stragglers (time of a step against that of the usual rank), the first NaN of a metric.
Columns of the metrics: newest step, its value over all ranks, min and max with the rank that holds them,
  ranks in the row of those expected; * marks a row that is not sealed yet.
State "interrupted" means that nobody works on a run that has not ended: rankzero sync finishes it;
  "recovering" that its aggregator is gone and somebody is there to start another; "silent" that the head is
  on another host, and nothing was heard of it for a while. --watch waits for a run that may go on.

Example:
  rankzero status latest --watch`)
  .action(async (run: string, flags: StatusFlags) => {
    const found = findRunOrFault(dirOf(flags), run)
    const view: View = { found, json: flags.json === true, glob: flags.metric }
    const viewer = new Viewer(found, flags.metric ?? (view.json ? '*' : undefined))
    if (flags.watch === true) return watch(view, viewer)
    process.stdout.write(shown(view, await viewer.picture()).text)
  })

export interface View {
  found: FoundRun
  json: boolean
  glob?: string | undefined
  /** Of a terminal that is drawn on; else all is shown. */
  size?: Size
}

/** @throws RankzeroError DAMAGED when the file is none of an aggregator. */
export function shown(
  { found, json, glob, size }: View, picture?: RunStatus | null,
): { status: ShownStatus; text: string } {
  try {
    const status = lookWithDisk(found, picture)
    if (json) return { status, text: `${JSON.stringify(status)}\n` }
    // Notes may have several lines, and a field has one.
    const notes = status.notes?.replaceAll(/\s+/g, ' ')
    const [printable, now] = [printableAll({ ...status, ...notes && { notes } }), wallMs()]
    const text = size === undefined ? statusText(printable, now, glob)
      : statusScreen(printable, now, size, glob)
    return { status, text }
  } catch (error) {
    const what = `the picture of run ${found.run} in ${found.dir} is damaged: ${messageOf(error)}`
    throw new RankzeroError('DAMAGED', what, 'rankzero audit and rankzero export read the ledger itself')
  }
}

/** Under a full disk, status.json is outdated; the metrics are those that the viewer has selected. */
function lookWithDisk(found: FoundRun, picture?: RunStatus | null): ShownStatus {
  const blocked = blockedByDisk(found)
  if (blocked === null) return lookAt(found, picture)
  const status = blockedStatus(found, { ...blocked, status: blocked.status ?? picture ?? null })
  const { metrics, metricCount } = picture ?? status
  return { ...lookAt(found, { ...status, metrics, metricCount }), remedy: blocked.remedy }
}

/** What is wrong, without the numbers that change all the time. */
function troublesOf({ health }: ShownStatus): unknown {
  return [
    health?.missing, health?.hang?.ranks, health?.stragglers.map(({ rank }) => rank), health?.firstNaN.length,
  ]
}

/** Cursor home, then clear: no flicker, no scrolling. Meanwhile no line goes on in the next. */
const [CLEAR, DONE] = ['\u001b[?7l\u001b[H\u001b[J', '\u001b[?7h']

/** On a terminal one picture, redrawn; in a pipe a new one only when something changed. */
async function watch(view: View, viewer: Viewer): Promise<void> {
  const redraw = process.stdout.isTTY && !view.json
  const patience = new Patience()
  for (let last = ''; ; ) {
    const begun = monotonicMs()
    const size = redraw ? sizeOf(process.stdout) : undefined
    const { status, text } = shown({ ...view, size }, await viewer.picture())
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
