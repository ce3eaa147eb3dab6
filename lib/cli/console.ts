import type { Command } from 'commander'
import { sleep } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { blockLine, shownBlock, type Block } from '../query/streams/core-collapse.ts'
import { count, progress, type Progress } from '../base/terminal.ts'
import { CONSOLE_FOLLOW_HOLD_MS, CONSOLE_POLL_MS, CONSOLE_TEXT_WINDOW_MS } from '../reader/limits.ts'
import { Lines, uncoloured } from '../record/lines.ts'
import { command, dirOf, type Shared } from './define.ts'
import { lookAt } from '../reader/live-status.ts'
import { findRun, type FoundRun } from '../reader/find-run.ts'
import { streamSink } from './io/sink.ts'
import { DEFAULT_ROLE } from '../record/index.ts'
import { Patience, Viewer } from '../reader/status-watcher.ts'

interface Flags extends Shared {
  follow?: true
  json?: true
  rank?: string
  role?: string
}

export const consoleCommand = (): Command => command('console')
  .description('Show the output of all ranks in chronological order, collapsing identical lines.')
  .argument('[RUN]', 'Run ID, key, name, directory, or latest', 'latest')
  .option('--follow', 'Keep printing new lines until the run ends')
  .option('--rank <N>', 'Show only lines from rank N')
  .option('--role <NAME>', 'Show only lines from this role')
  .option('--json', 'Print one JSON object per line: time, ranks, stream (absent for run.text), line')
  .addHelpText('after', `
The output includes:
  - lines logged with run.text()
  - what each rank prints between init() and end(), under rankzero run or with init(capture=True); the
    output of native code and of child processes is not included
  - complete lines printed by ranks that were started with --nproc; their raw output, including progress
    bars, is in console/rank-<n>.log in the run directory

Lines are collapsed if they have the same text and stream. The k-th occurrence in one rank is matched with the
k-th in another if they are at most ${CONSOLE_TEXT_WINDOW_MS / 1000} s apart \
(${CONSOLE_FOLLOW_HOLD_MS / 1000} s with --follow).

Example:
  rankzero console latest --follow`)
  .action(async (run: string, flags: Flags) => {
    const rank = flags.rank === undefined ? null : rankOf(flags.rank)
    // On a terminal its lines tell how far it is.
    const line = process.stdout.isTTY ? null : progress()
    try {
      const wanted = { follow: flags.follow === true, json: flags.json === true, rank, role: flags.role }
      await show(findRun(dirOf(flags), run), wanted, line)
    } finally {
      line?.clear()
    }
  })

function rankOf(text: string): number {
  if (/^\d{1,6}$/.test(text)) return Number(text)
  throw new RankzeroError('USAGE', `--rank is '${text}'`, 'specify a single rank, for example --rank 3')
}

interface Wanted {
  follow: boolean
  json: boolean
  /** Null: all. */
  rank: number | null
  role?: string
}

async function show(found: FoundRun, wanted: Wanted, shown: Progress | null): Promise<void> {
  const { follow, json, rank, role } = wanted
  const { ConsoleReader } = await import('../reader/console-reader.ts')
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
      else if (role !== undefined && role !== (block.role ?? DEFAULT_ROLE)) continue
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
  return shownBlock({ ...block, line: process.stdout.isTTY ? line : uncoloured(line) })
}
