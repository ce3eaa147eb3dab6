/** Adopts the project, name, key and destinations of `init()`. Until they are final, trackers get nothing. */
import { existsSync } from 'node:fs'
import { takesChoices } from '../../backend/index.ts'
import { messageOf } from '../../base/errors.ts'
import { unusedPath } from '../../lock/resume.ts'
import { mergeChoices, type OptOutLists } from '../../record/destination.ts'
import { aliasesOf, askedByInit, choicesOf, unsaid } from '../../state/session-facts.ts'
import type { ReplayedRun } from '../start.ts'

export class Naming {
  readonly #run: ReplayedRun
  /** Delivery begins once there are more `open` records than this. */
  readonly #opensBefore: number
  #opensSeen = 0
  #optOutsSeen: OptOutLists | undefined
  #isAdopting = false

  constructor(run: ReplayedRun) {
    this.#run = run
    const { backends, options, session, state } = run
    if (options.closing || !backends.some(({ name }) => takesChoices(name))) {
      this.#opensBefore = options.key === null ? 0 : -1
    } else {
      // The script of a later job may turn off what the earlier one allowed.
      this.#opensBefore = session.state === 'ended' ? askedByInit(state).seen : 0
    }
  }

  /** The script logs to another run than the one that its supervisor opened. */
  get isUnused(): boolean {
    return this.#opensSeen === 0 && existsSync(unusedPath(this.#run.election.dir))
  }

  /** False also while another run holds the key. */
  get mayDeliver(): boolean {
    const { state, reason } = this.#run.session.last
    if (reason !== null || this.#isAdopting || (state === 'draining' && this.isUnused)) return false
    return state === 'draining' || (state === 'live' && this.#opensSeen > this.#opensBefore)
  }

  /** Flags and variables take precedence. */
  adopt(status: { changed(): void; write(): unknown }): void {
    const { state, session, options, lifetime, backends } = this.#run
    const { seen, asked } = askedByInit(state)
    const { optOuts } = state.runMetadata
    if (seen === this.#opensSeen && optOuts === (this.#optOutsSeen ?? optOuts)) return
    this.#opensSeen = seen
    this.#optOutsSeen = optOuts
    status.changed()
    const wanted = asked === null ? {} : unsaid(asked, options)
    // If this run does not get the key, another one holds it.
    const aliases = aliasesOf(state).filter((one) => one !== wanted.key)
    // What this job's variables turn off must stay off for a `sync` from another shell.
    const choices = backends.reduce((all, one) => mergeChoices(all, one.optOuts ?? {}), choicesOf(state))
    if (asked === null && aliases.length + Object.keys(choices).length === 0) return
    this.#isAdopting = true
    Promise.all([session.addChoices(choices), session.adopt(wanted), session.addAliases(aliases)])
      .catch((error: unknown) =>
        lifetime.log(`cannot acquire the run key passed to init(): ${messageOf(error)}`),
      )
      .finally(() => {
        this.#isAdopting = false
        status.write()
      })
  }
}
