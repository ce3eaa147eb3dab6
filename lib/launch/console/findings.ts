/** Prints each finding and backend problem of a job on stderr once: when it happens, or else at exit. */
import { wallMs } from '../../base/clock.ts'
import { answered } from '../../base/subprocess.ts'
import { say } from '../../base/terminal.ts'
import { isInMemory, shmDir } from '../../journal/index.ts'
import { noticesPath, takeNotices } from '../../journal/notices.ts'
import { findingLine } from '../../record/finding-text.ts'
import { announcementId } from '../../record/findings.ts'
import type { RunStatus } from '../../record/run-status.ts'

export class FindingPrinter {
  readonly #shm: string
  readonly #startedAt = wallMs()
  /** Run and ID, because IDs are unique only within a run. */
  readonly #printed = new Set<string>()
  /** Reading a disk that hangs would block the supervisor, so a directory on a disk has to respond first. */
  #isResponding: boolean

  constructor(env: NodeJS.ProcessEnv) {
    this.#shm = shmDir(env)
    this.#isResponding = isInMemory(this.#shm)
    if (!this.#isResponding)
      void answered(this.#shm).then(
        () => (this.#isResponding = true),
        () => {},
      )
  }

  /** @param run Its ID, if that is known. A run that a script resumes in mid-job has several meetings. */
  look(meeting: string, run: string | null = null): void {
    if (!this.#isResponding) return
    const notices = takeNotices(noticesPath(this.#shm, meeting))
    for (const { id, line } of notices) this.#print([meeting, run], id, line)
  }

  /** Null until shared memory is known to respond. */
  get shm(): string | null {
    return this.#isResponding ? this.#shm : null
  }

  /** Prints what is left. Findings from before this job belong to an earlier launch. */
  finish(meeting: string, status: RunStatus | null, run: string | null = null): void {
    this.look(meeting, run)
    for (const { id, line } of status?.notices ?? []) this.#print([meeting, run], id, line)
    for (const finding of status?.findings ?? []) {
      if (finding.at < this.#startedAt) continue
      this.#print([meeting, run], announcementId(finding), findingLine(finding))
    }
  }

  #print(names: readonly (string | null)[], id: string, line: string): void {
    const keys = names.flatMap((name) => (name ? `${name} ${id}` : []))
    if (!keys.some((key) => this.#printed.has(key))) say(line)
    for (const key of keys) this.#printed.add(key)
  }
}
