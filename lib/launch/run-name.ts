/** The ID and directory of a job's first run. A guest learns them from its agent, while COMMAND runs. */
import { join } from 'node:path'
import { say } from '../base/terminal.ts'
import { addToJobLog, jobRunsPath, nodesScope } from '../journal/job-runs.ts'
import { OWN_RUN } from '../logger/selection/pod.ts'
import type { EventLog } from './events.ts'
import { RUN_NAME_POLL_MS } from './limits.ts'
import { supervisorMark, type JobSetup } from './options.ts'
import { meetingAside } from './selection/meeting.ts'

export class RunName {
  id: string | null
  readonly #setup: JobSetup
  readonly #log: EventLog | null
  readonly #timer = setInterval(() => this.learn(), RUN_NAME_POLL_MS).unref()

  constructor(setup: JobSetup, log: EventLog | null) {
    this.#setup = setup
    this.#log = log
    this.id = setup.run.run
  }

  /** A guest whose host was not found: its run is on this node, and nobody else waits for its end. */
  get isApart(): boolean {
    return this.id !== null && this.#log?.isApart() === true
  }

  learn(): void {
    if (this.id !== null) return this.close()
    this.id = this.#log?.runId() ?? null
    if (this.id === null) return
    const { options, run } = this.#setup
    say(`run ${this.id} ${join(options.dir, this.id)}`)
    // A rank that resumes waits for this line (cli/attach/head-run.ts).
    const line = { run: this.id, isSameHost: false, launch: nodesScope(supervisorMark()) }
    addToJobLog(jobRunsPath(options.env, run.meeting), line)
    if (this.isApart) say(OWN_RUN)
  }

  /** Where an aggregator has put the run; null if there never was one, or none is found within `ms`. */
  async dir(ms?: number): Promise<string | null> {
    const { options, run, place } = this.#setup
    if (run.pid !== null || run.joined) return run.dir
    if (this.id !== null && this.isApart) return join(options.dir, this.id)
    return (await meetingAside(place.lockDirs, run.meeting, ms))?.dir ?? null
  }

  close(): void {
    clearInterval(this.#timer)
  }
}
