/**
 * Decides which problems of backends are printed on the job's stderr: per backend, the first reason why it
 * takes no data, and the first rejection. A short outage is not worth a line.
 */
import { problemText } from '../backend/core-outcome.ts'
import type { Backend } from '../backend/index.ts'
import { messageOf } from '../base/errors.ts'
import { printable } from '../base/printable.ts'
import type { Notice } from '../journal/notices.ts'
import { withoutSecrets } from '../record/secrets.ts'
import type { Outbox } from './core-outbox.ts'
import { START_FAULT_MS } from './limits.ts'

type Watched = Pick<Outbox, 'fault' | 'isStuck' | 'isRefused' | 'hasAnswered' | 'isPaused'>

/** The exit report lists the rejections of a run that is `ending`. Once it is `over`, no fault will pass. */
export type Phase = 'live' | 'ending' | 'over'

export class BackendProblems {
  readonly notices: Notice[] = []
  /** Since when (ms) each backend has been failing. */
  readonly #failingSince = new Map<string, number>()
  readonly #changed: () => void

  constructor(changed: () => void) {
    this.#changed = changed
  }

  /** Never rejects. */
  async preflight(backend: Backend, project: string): Promise<void> {
    try {
      const errors = ((await backend.preflight?.(project)) ?? []).filter(({ level }) => level === 'error')
      if (errors.length > 0) this.#cannotDeliver(backend.name, errors.map(problemText))
    } catch (error) {
      this.#cannotDeliver(backend.name, [messageOf(error)])
    }
  }

  /**
   * @param outboxes Those of all streams of the backend.
   * @param now Monotonic time in ms.
   */
  look(backend: string, outboxes: readonly Watched[], now: number, phase: Phase): void {
    const refused = outboxes.find(({ isRefused }) => isRefused)
    if (refused !== undefined && phase === 'live') {
      const text = `is rejecting data, which stays in the run directory: ${withoutSecrets(refused.fault)}`
      this.#add(`rejection ${backend}`, `backend ${backend} ${text}`)
    }
    const failing = outboxes.filter(({ fault, isRefused }) => fault !== '' && !isRefused)
    if (failing.length === 0) return void this.#failingSince.delete(backend)
    const since = this.#failingSince.get(backend) ?? now
    this.#failingSince.set(backend, since)
    const hasNeverWorked = now - since >= START_FAULT_MS && !outboxes.some(({ hasAnswered }) => hasAnswered)
    const lasting = failing.find(
      (one) => one.isStuck || phase === 'over' || (hasNeverWorked && !one.isPaused(now)),
    )
    if (lasting !== undefined) this.#cannotDeliver(backend, [lasting.fault])
  }

  /** Takes what the backend knows by itself. */
  ask(backend: Backend): void {
    const { problem = '', notice = '' } = backend.use?.() ?? {}
    if (problem !== '') this.#cannotDeliver(backend.name, [problem])
    if (notice !== '') this.#add(`notice ${backend.name}`, `backend ${backend.name}: ${notice}`)
  }

  #cannotDeliver(backend: string, reasons: readonly string[]): void {
    const why = reasons
      .map((text) => text.replace(new RegExp(`^${backend}: `), '').replace(/\.$/, ''))
      .join('; ')
    const consequence = 'The run is recorded locally; rankzero sync delivers it once this is fixed'
    this.#add(`backend ${backend}`, `backend ${backend} cannot deliver: ${why}. ${consequence}`)
  }

  #add(id: string, line: string): void {
    if (this.notices.some((one) => one.id === id)) return
    this.notices.push({ id, line: printable(line) })
    this.#changed()
  }
}
