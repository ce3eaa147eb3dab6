/** Says it when the run of a pod turns out to be its own: the agent marks the journal (core-pod.ts). */
import { ApartMark } from '../journal/index.ts'

export const OWN_RUN = 'cannot find the other pods of this job, so this pod logs to a separate run. '
  + 'To log to one run, give all pods a shared volume for --dir (RANKZERO_DIR), '
  + 'or the same secret in RANKZERO_SECRET_FILE'

export class PodNews {
  readonly #journal: { readonly path: string }
  readonly #say: (line: string) => void
  readonly #mark = new ApartMark()
  #told = false

  constructor(journal: { readonly path: string }, say: (line: string) => void) {
    this.#journal = journal
    this.#say = say
    this.look()
  }

  /** Holds the journal as well: it may be delivered and gone at the next look. */
  look(): void {
    if (this.#told) return
    this.#mark.hold(this.#journal.path)
    if (!this.#mark.isSet) return
    this.#told = true
    this.#say(OWN_RUN)
  }

  end(): void {
    this.look()
    this.#mark.close()
  }
}
