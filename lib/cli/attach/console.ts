/** Moves the output that `--nproc` has saved in one run to the run that it belongs to. */
import {
  createReadStream,
  createWriteStream,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  truncateSync,
} from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { consolePath } from '../../ledger/run-paths.ts'

const filesIn = (folder: string): string[] =>
  existsSync(folder)
    ? readdirSync(folder).filter((name) => /^(rank-\d+\.log|collapsed\.jsonl)$/.test(name))
    : []

export function consoleSizes({ dir }: { dir: string }, { role }: { role: string }): Record<string, number> {
  const folder = consolePath(dir, role)
  return Object.fromEntries(filesIn(folder).map((name) => [name, statSync(join(folder, name)).size]))
}

export interface ConsoleMove {
  /** Folders of console output. */
  from: string
  to: string
  /** How many bytes of each file stay. */
  kept?: Record<string, number>
}

export async function moveConsole({ from, to, kept = {} }: ConsoleMove): Promise<void> {
  for (const name of filesIn(from)) {
    const [source, start] = [join(from, name), kept[name] ?? 0]
    mkdirSync(to, { recursive: true })
    const target = createWriteStream(join(to, name), { flags: 'a' })
    // The last line of a killed supervisor may be incomplete.
    if (name.endsWith('.jsonl')) target.write('\n')
    await pipeline(createReadStream(source, { start }), target)
    if (name in kept) truncateSync(source, start)
    else rmSync(source)
  }
}
