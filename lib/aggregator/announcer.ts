/** Passes each new finding on to the job's stderr (journal/notices.ts). Nothing here throws. */
import { printable } from '../base/printable.ts'
import { closeNotices, postNotice } from '../journal/notices.ts'
import type { Finding } from '../record/diagnosis.ts'
import { findingLine } from '../record/finding-text.ts'
import { isSettled } from '../record/findings.ts'

export class Announcer {
  readonly #directory: string
  #handled: Set<string>
  #order = 0

  /** @param earlier Findings from before this aggregator, such as those of a resumed run. */
  constructor(directory: string, earlier: readonly Finding[]) {
    this.#directory = directory
    this.#handled = new Set(earlier.map(({ id }) => id))
  }

  look(findings: readonly Finding[], now: number): void {
    const due = findings.filter((finding) => !this.#handled.has(finding.id) && isSettled(finding, now))
    if (due.length === 0) return
    // Alerts leave the list in time, and must not pile up here.
    this.#handled = new Set(findings.map(({ id }) => id).filter((id) => this.#handled.has(id)))
    try {
      for (const finding of due) {
        // By time, so that the files of a restarted aggregator do not replace earlier ones.
        this.#order = Math.max(this.#order + 1, Math.floor(now))
        postNotice(this.#directory, this.#order, { id: finding.id, line: printable(findingLine(finding)) })
        this.#handled.add(finding.id)
      }
    } catch {
      // Shared memory is full. The rest is tried again at the next look, or printed at exit.
    }
  }

  /** The run has ended. Returns the IDs of the findings that nobody has printed. */
  close(findings: readonly Finding[]): string[] {
    try {
      for (const { id } of closeNotices(this.#directory)) this.#handled.delete(id)
    } catch {
      // A directory that is left behind does no harm.
    }
    return findings.map(({ id }) => id).filter((id) => !this.#handled.has(id))
  }
}
