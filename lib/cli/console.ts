import type { Command } from 'commander'
import { sleep } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { blockLine, shownBlock, type Block } from '../launch/core-collapse.ts'
import { count, progress, type Progress } from '../base/terminal.ts'
import { CONSOLE_FOLLOW_HOLD_MS, CONSOLE_POLL_MS, CONSOLE_TEXT_WINDOW_MS } from '../launch/limits.ts'
import { Lines, uncoloured } from '../record/lines.ts'
import { command, dirOf, type Shared } from './define.ts'
import { lookAt } from '../reader/live-status.ts'
import { findRun, type FoundRun } from '../reader/find-run.ts'
import { streamSink } from './io/sink.ts'
import { Patience, Viewer } from '../reader/status-watcher.ts'

interface Flags extends Shared {
  follow?: true
  json?: true
  rank?: string
}

export const consoleCommand = (): Command => command('console')
  .summary('what the ranks said, equal lines as one')
  .description('Shows what the ranks of a run said, in order of time; equal lines of several ranks are one.')
  .argument('[RUN]', 'run id, run directory, or latest', 'latest')
  .option('--follow', 'go on until the run has ended')
  .option('--rank <N>', 'only lines that rank N said')
  .option('--json', 'one JSON object per line: time, ranks, stream (not for texts of the logger), line')
  .addHelpText('after', `
It shows lines of run.text; lines that init(capture=True), in Node init({ capture: true }), took from a rank's
stdout and stderr; and with --nproc what the ranks printed, as far as it was a line: the whole, with progress
bars, is in console/rank-<n>.log of the run directory.
Lines are equal when their text and stream are; the k-th occurrence in one rank meets the k-th in another, if
they are at most ${CONSOLE_TEXT_WINDOW_MS / 1000} s apart (${CONSOLE_FOLLOW_HOLD_MS / 1000} s with --follow).

Example:
  rankzero console latest --follow`)
  .action(async (run: string, flags: Flags) => {
    const rank = flags.rank === undefined ? null : rankOf(flags.rank)
    // On a terminal its lines tell how far it is.
    const line = process.stdout.isTTY ? null : progress()
    try {
      const wanted = { follow: flags.follow === true, json: flags.json === true, rank }
      await show(findRun(dirOf(flags), run), wanted, line)
    } finally {
      line?.clear()
    }
  })

function rankOf(text: string): number {
  if (/^\d{1,6}$/.test(text)) return Number(text)
  throw new RankzeroError('USAGE', `--rank is '${text}'`, 'give the number of one rank, for example --rank 3')
}

interface Wanted {
  follow: boolean
  json: boolean
  /** Null: all. */
  rank: number | null
}

async function show(found: FoundRun, { follow, json, rank }: Wanted, shown: Progress | null): Promise<void> {
  const { ConsoleReader } = await import('../launch/console-reader.ts')
  const sink = streamSink(process.stdout)
  const reader = new ConsoleReader(found.dir, follow)
  const [viewer, patience] = [new Viewer(found), new Patience()]
  for (;;) {
    const status = lookAt(found, await viewer.picture())
    const isOver = !follow || patience.isOver(status)
    // A run that has just begun may have no ledger yet.
    const isThere = !follow || status.updatedAt !== 0
    for (const block of reader.read({ ranks: status.ranks, isThere, isOver })) {
      if (block === 'busy') shown?.show(`rankzero: ${count(reader.lines)} lines read`)
      else if (rank === null || block.ranks.includes(rank)) {
        const full = sink.write(json ? blockLine(block) : forPeople(block))
        if (full !== null) await full
      }
    }
    await sink.end()
    if (isOver) return
    await sleep(CONSOLE_POLL_MS)
  }
}

/** A text is whatever somebody logged: only its letters and colours reach a terminal. */
function forPeople(block: Block): string {
  const lines = new Lines()
  const line = [...lines.push(block.line, 0), ...lines.flush()].join('\n')
  return shownBlock({ ranks: block.ranks, line: process.stdout.isTTY ? line : uncoloured(line) })
}
