/** The run of `mode: 'disabled'`. It stores nothing, but a script can read back what it has put there. */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { SilentRun } from './silent-run.ts'
import { assignable, Bests } from './summary.ts'
import type { Run } from './types.ts'
import { entriesOf, isName, numberOf } from './values/values.ts'

let count = 0

export class DisabledRun extends SilentRun {
  override readonly id: string
  readonly #assigned = new Map<string, unknown>()
  #bests: Bests | undefined
  #dir: string | undefined

  /** @param job The rendezvous ID, so that all ranks agree on paths that contain `id`. */
  constructor(job: string, ...rest: ConstructorParameters<typeof SilentRun>) {
    super(...rest)
    this.id = `disabled-${job.slice(0, 12)}-${++count}`
  }

  override get dir(): string {
    return (this.#dir ??= mkdtempSync(join(tmpdir(), 'rankzero-disabled-')))
  }

  override get summary(): Run['summary'] {
    const best = Object.fromEntries(this.#bests?.values ?? [])
    return assignable({ ...Object.fromEntries(this.#assigned), best }, (key, value) => {
      this.#assigned.set(key, value)
    })
  }

  override readonly define: Run['define'] = (metric, options) => {
    const best = options?.best
    if (isName(metric) && (best === 'min' || best === 'max'))
      (this.#bests ??= new Bests()).define(metric, best)
  }

  override readonly log: Run['log'] = (values) => {
    if (this.#bests === undefined) return
    try {
      for (const [name, value] of entriesOf(values)) {
        const tracked = this.#bests.among([name])
        if (tracked !== null) this.#bests.take(tracked, [Number(numberOf(value))], 0, 0)
      }
    } catch {
      // log() never throws.
    }
  }
}
