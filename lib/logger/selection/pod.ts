/** Warns when the agent marks the journal: a pod has a run of its own (core-pod.ts), or the rank is taken. */
import { ApartMark } from '../../journal/index.ts'
import { CONFLICT_FIX } from '../../record/role-names.ts'

export const OWN_RUN = 'cannot find the other pods of this job, so this pod logs to a separate run. '
  + 'To log to one run, give all pods a shared volume for --dir (RANKZERO_DIR), '
  + 'or the same secret in RANKZERO_SECRET_FILE'

const CONFLICT = 'rank conflict: another live process already logs as this rank, so the points of this one '
  + `are excluded from the rows. ${CONFLICT_FIX}`

export class PodNews {
  readonly #journal: { readonly path: string }
  readonly #say: (line: string) => void
  readonly #mark = new ApartMark()
  #watchesApart: boolean
  #watchesConflict = true

  constructor(journal: { readonly path: string }, say: (line: string) => void, isPod: boolean) {
    this.#watchesApart = isPod
    this.#journal = journal
    this.#say = say
    this.look()
  }

  /** Holds the journal as well: it may be delivered and gone at the next look. */
  look(): void {
    this.#mark.hold(this.#journal.path)
    if (this.#watchesConflict && this.#mark.hasConflict) {
      this.#watchesConflict = false
      this.#say(CONFLICT)
    }
    if (!this.#watchesApart || !this.#mark.isSet) return
    this.#watchesApart = false
    this.#say(OWN_RUN)
  }

  end(): void {
    this.look()
    this.#mark.close()
  }
}
