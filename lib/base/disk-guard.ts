/** A read of a hung disk blocks, and not even Ctrl-C ends it. So a subprocess tries each place first. */
import { monotonicMs } from './clock.ts'
import { RankzeroError } from './errors.ts'
import { DISK_ANSWER_MS } from './limits.ts'
import { answersSync, silentOf } from './subprocess.ts'

/** Asking takes a process, which costs a reader in a loop more than its read. */
const ANSWER_VALID_MS = 1000
const answeredAt = new Map<string, number>()

function unchecked(paths: readonly string[]): string[] {
  for (const [path, at] of answeredAt) if (monotonicMs() - at > ANSWER_VALID_MS) answeredAt.delete(path)
  return [...new Set(paths)].filter((path) => !answeredAt.has(path))
}

const hungDisk = (path: string): RankzeroError =>
  new RankzeroError(
    'TIMEOUT',
    `${path} did not respond within ${DISK_ANSWER_MS / 1000} s: its disk or file server is hanging`,
    'try again when the file system responds; nothing was changed',
  )

/** The paths whose disk does not respond. */
export async function silentAmong(paths: readonly string[]): Promise<string[]> {
  const asked = unchecked(paths)
  const silent = await silentOf(asked)
  for (const path of asked) if (!silent.includes(path)) answeredAt.set(path, monotonicMs())
  return silent
}

/** @throws RankzeroError TIMEOUT. */
export async function mustAnswer(paths: readonly string[]): Promise<void> {
  const [silent] = await silentAmong(paths)
  if (silent !== undefined) throw hungDisk(silent)
}

/** @throws RankzeroError TIMEOUT. */
export function mustAnswerSync(path: string): void {
  if (unchecked([path]).length === 0) return
  if (!answersSync(path)) throw hungDisk(path)
  answeredAt.set(path, monotonicMs())
}
