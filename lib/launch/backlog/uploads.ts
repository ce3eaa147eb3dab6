/** A supervisor's wait for the files that its node is still uploading. */
import { monotonicMs, sleep } from '../../base/clock.ts'
import { UPLOAD_STALL_MS } from '../../base/limits.ts'
import { say } from '../../base/terminal.ts'
import { END_POLL_MS } from '../../delivery/limits.ts'
import { closeNotices, takeNotices } from '../../journal/notices.ts'
import { fileNoticesPath, interruptUploads, uploadsPath, UploadWait } from '../../journal/uploads.ts'
import type { JobPart } from '../part.ts'

export class Uploads implements JobPart {
  readonly #shm: () => string | null
  readonly #job: string
  #wait: UploadWait | undefined
  #limit = Infinity

  constructor(shm: () => string | null, job: string) {
    this.#shm = shm
    this.#job = job
  }

  /** @param limitsAll Otherwise, only the uploads to trackers stop. */
  signaled(limitsAll: boolean): void {
    const shm = this.#shm()
    if (shm !== null) interruptUploads(uploadsPath(shm, this.#job))
    if (limitsAll) this.#limit = Math.min(this.#limit, monotonicMs() + UPLOAD_STALL_MS)
  }

  readonly leftMs = (): number => {
    const shm = this.#shm()
    this.#wait ??= new UploadWait(say)
    return Math.min(
      this.#wait.poll(shm === null ? [] : [uploadsPath(shm, this.#job)]),
      this.#limit - monotonicMs(),
    )
  }

  /** Prints which files cannot leave this node. */
  poll(take = takeNotices): void {
    const shm = this.#shm()
    for (const { line } of shm === null ? [] : take(fileNoticesPath(shm, this.#job))) say(line)
  }

  async afterEnd(until: number): Promise<void> {
    while (Math.max(this.leftMs(), until - monotonicMs()) > 0 && this.#wait?.uploads[0])
      await sleep(END_POLL_MS)
    for (const { line } of this.#wait?.uploads ?? []) {
      if (line !== '') say(`not uploaded yet: ${line}; if the upload stops, run rankzero sync on this node`)
    }
    this.poll(closeNotices)
  }
}
