/** Adopts the project, name and key that `init()` asks for. Until they are final, trackers get nothing. */
import { existsSync } from 'node:fs'
import { messageOf } from '../../base/errors.ts'
import { unusedPath } from '../../lock/resume.ts'
import { aliasesOf, askedByInit, unsaid } from '../../state/session-facts.ts'
import type { ReplayedRun } from '../start.ts'

export class Naming {
  readonly #run: ReplayedRun
  #opensSeen = 0
  #isAdopting = false

  constructor(run: ReplayedRun) {
    this.#run = run
  }

  /** The script logs to another run than the one that its supervisor opened. */
  get isUnused(): boolean {
    return this.#opensSeen === 0 && existsSync(unusedPath(this.#run.election.dir))
  }

  /** False also while another run holds the key. */
  get mayDeliver(): boolean {
    const { state, reason } = this.#run.session.last
    if (reason !== null || this.#isAdopting || (state === 'draining' && this.isUnused)) return false
    return (
      state === 'draining' || (state === 'live' && (this.#run.options.key !== null || this.#opensSeen > 0))
    )
  }

  /** Flags and variables take precedence. */
  adopt(status: { changed(): void; write(): unknown }): void {
    const { state, session, options, lifetime } = this.#run
    const { seen, asked } = askedByInit(state)
    if (seen === this.#opensSeen) return
    this.#opensSeen = seen
    status.changed()
    const wanted = asked === null ? {} : unsaid(asked, options)
    // If this run does not get the key, another one holds it.
    const aliases = aliasesOf(state).filter((one) => one !== wanted.key)
    if (asked === null && aliases.length === 0) return
    this.#isAdopting = true
    Promise.all([session.adopt(wanted), session.addAliases(aliases)])
      .catch((error: unknown) =>
        lifetime.log(`cannot acquire the run key passed to init(): ${messageOf(error)}`),
      )
      .finally(() => {
        this.#isAdopting = false
        status.write()
      })
  }
}
