/** Waiting for an aggregator that replays its ledger: whether it advances, and what the user sees of it. */
import { jsonAside } from '../base/subprocess.ts'
import { monotonicMs } from '../base/clock.ts'
import { REPLAY_REPORT_MS } from '../aggregator/limits.ts'
import { END_LOOK_MS } from '../delivery/limits.ts'
import { REPLAY_FRESH_MS, REPLAY_LOG_AFTER_MS, REPLAY_LOG_INTERVAL_MS } from './limits.ts'
import { replayPath, type ReplayProgress } from '../lock/replay.ts'
import { count, progress, say } from '../base/terminal.ts'

const replayText = ({ done, total }: ReplayProgress): string =>
  `${Math.floor(100 * done / Math.max(total, done, 1))}% of ${count(total)} entries`

/** Shows progress on stderr: one redrawn line on a terminal, an occasional line in a log. */
export class ReplayDisplay {
  readonly #line = progress(process.stderr, 0)
  #logAt = monotonicMs() + REPLAY_LOG_AFTER_MS

  show(replay: ReplayProgress): void {
    const text = `replaying the ledger of run ${replay.run}: ${replayText(replay)}`
    if (process.stderr.isTTY) return this.#line.show(`rankzero: ${text}`)
    if (monotonicMs() < this.#logAt) return
    this.#logAt = monotonicMs() + REPLAY_LOG_INTERVAL_MS
    say(text)
  }

  clear(): void {
    this.#line.clear()
  }
}

/** The last progress that the aggregator of a meeting published; null if it is not replaying. */
async function replayAside(
  lockDirs: readonly string[], meeting: string,
): Promise<ReplayProgress | null> {
  const found = await Promise.all(lockDirs.map((dir) =>
    jsonAside<ReplayProgress>(replayPath(dir, meeting), { own: true, ms: END_LOOK_MS })))
  return found.find((one) => one !== null) ?? null
}

/** Explains an exit timeout that ran out during a replay. */
export async function reportReplay(lockDirs: readonly string[], meeting: string): Promise<void> {
  const replay = await replayAside(lockDirs, meeting)
  if (replay === null) return
  say(`a restarted aggregator is replaying the ledger (${replayText(replay)}); delivery continues in the `
    + 'background unless this node or container stops')
}

/** A timeout that restarts whenever the replay of a meeting's aggregator advances. */
export class ReplayTimeout {
  readonly #lockDirs: readonly string[]
  readonly #meeting: string
  readonly #timeoutMs: number
  readonly #display = new ReplayDisplay()
  #restartedAt = monotonicMs()
  #polledAt = this.#restartedAt
  #advancedAt = -Infinity
  #done: number | null = null

  constructor(lockDirs: readonly string[], meeting: string, timeoutMs: number) {
    this.#lockDirs = lockDirs
    this.#meeting = meeting
    this.#timeoutMs = timeoutMs
  }

  /** Whether a replay has advanced within the last few polls. */
  get isReplaying(): boolean {
    return monotonicMs() - this.#advancedAt < REPLAY_FRESH_MS
  }

  restart(): void {
    this.#restartedAt = monotonicMs()
  }

  /** Polls the progress file if that is due, and shows what has changed. */
  async hasExpired(): Promise<boolean> {
    if (monotonicMs() - this.#polledAt >= REPLAY_REPORT_MS) {
      const replay = await replayAside(this.#lockDirs, this.#meeting)
      this.#polledAt = monotonicMs()
      if (replay === null) this.#display.clear()
      else if (replay.done !== this.#done) {
        this.#advancedAt = this.#restartedAt = this.#polledAt
        this.#display.show(replay)
      }
      this.#done = replay?.done ?? null
    }
    return monotonicMs() - this.#restartedAt >= this.#timeoutMs
  }

  close(): void {
    this.#display.clear()
  }
}
