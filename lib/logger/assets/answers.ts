/** The handles of `run.artifact()`, which read the aggregator's answers (journal/answers.ts). */
import { ANSWER_POLL_MS, ANSWER_SILENCE_MS } from '../../artifact/limits.ts'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { AnswerFile } from '../../journal/answers.ts'
import type { Artifact } from '../types.ts'

/** How a run reaches its agent. */
export interface AgentLink {
  /** The path of its journal, or '' if it has none or has ended. */
  journal: () => string
  /** See `Caller` in artifact/use.ts. */
  isRemote: () => boolean
  /** Starts an agent if there is none. */
  keepAgent: () => void
}

const NO_ANSWER = "the run's aggregator has not answered, so wait() returns no version. See rankzero status"

/** By journal. A sweep may keep the handles of thousands of runs, so each new run closes finished ones. */
const open = new Map<string, AnswerFile>()

function ask(journal: string, serial: number): AnswerFile | null {
  try {
    for (const [path, other] of open.has(journal) ? [] : open) {
      other.read()
      if (other.isOver) open.delete(path)
    }
    const file = open.get(journal) ?? new AnswerFile(journal)
    open.set(journal, file)
    file.add({ ask: serial })
    return file
  } catch {
    return null
  }
}

export function handleOf(link: AgentLink, serial: number, warn: (line: string) => void): Artifact {
  const file = link.journal() === '' ? null : ask(link.journal(), serial)
  return {
    async wait(timeoutMs = Infinity) {
      for (const until = monotonicMs() + timeoutMs; ; await sleep(ANSWER_POLL_MS)) {
        file?.read()
        const isOver = file === null || file.isOver || file.silentMs >= ANSWER_SILENCE_MS
        const answer = file?.answers.get(serial) ?? (isOver ? { version: null, warning: NO_ANSWER } : null)
        if (answer?.warning) warn(answer.warning)
        if (answer !== null || monotonicMs() >= until) return answer?.version ?? null
        link.keepAgent()
      }
    },
  }
}
