import type { Entry, Ledger } from '../ledger/index.ts'
import { Kind, type Origin } from '../record/index.ts'
import { jsonOf } from '../state/payload.ts'
import { roleOf } from '../state/roles.ts'
import type { Notes } from '../state/types.ts'
import { outlineBatch } from '../wire/index.ts'
import { StepClock } from './core-clock.ts'

/** Of thousands of ranks that log the same step, a batch now and then (ms) tells when that was. */
const CLOCK_EVERY_MS = 100

interface RoleClock {
  clock: StepClock
  isPool: boolean
  /** Of the last batch that was looked into. */
  at: number
  /** The metric that was logged at the highest step. Lower steps of another one may be epochs. */
  lead: string | undefined
}

interface Worker {
  origin: Origin
  /** Aggregator's clock minus the node's, ms. */
  offset: number
  /** The first metric of each layout that was seen. */
  layouts: Map<number, string>
}

/**
 * When each step was logged: rows know only when they closed, which may be seconds later. It stops for breath
 * after each batch, and returns when there is no more yet. Each role has its own steps, and so its own clock.
 */
export class ClockReader {
  readonly #roles = new Map<string, RoleClock>()
  readonly #workers = new Map<string, Worker>()
  readonly #ledger: Ledger
  #next = 1

  constructor(ledger: Ledger) {
    this.#ledger = ledger
  }

  /** For console lines and system metrics: that of the first role to log, preferably one of fixed ranks. */
  get clock(): StepClock {
    const set = [...this.#roles.values()].filter(({ clock }) => clock.isSet)
    return (set.find(({ isPool }) => !isPool) ?? set[0])?.clock ?? new StepClock()
  }

  clockOf(role: string): StepClock {
    return this.#roles.get(role)?.clock ?? new StepClock()
  }

  *read(): Generator<void, void> {
    for (const entry of this.#ledger.entries(this.#next)) {
      this.#next = entry.pos + 1
      if (entry.type === 'batch') this.#take(entry)
      else if (entry.kind === 'joined') {
        const { origin, offset } = entry.body as Notes['joined']
        if (origin.role === 'worker') {
          this.#workers.set(origin.instance, { origin, offset, layouts: new Map() })
        }
      }
      yield
    }
  }

  #take({ instance, at, data }: Extract<Entry, { type: 'batch' }>): void {
    const worker = this.#workers.get(instance)
    if (worker === undefined) return
    const { origin, offset, layouts } = worker
    const role = this.#roles.get(roleOf(origin))
      ?? { clock: new StepClock(), isPool: origin.pool === true, at: -Infinity, lead: undefined }
    this.#roles.set(roleOf(origin), role)
    // The first batches name the metrics, and a fork's history arrives all at once.
    if (at < role.at + CLOCK_EVERY_MS && layouts.size > 0 && origin.inherited === undefined) return
    role.at = at
    const { payloads, groups } = outlineBatch(data)
    for (const { body } of payloads.filter(({ kind }) => kind === Kind.layout)) {
      const { id, names } = jsonOf(body)
      if (typeof id === 'number' && Array.isArray(names)) layouts.set(id, String(names[0]))
    }
    for (const { layout, steps, times } of groups) {
      const name = layouts.get(layout)
      for (let i = 0; i < steps.length; i++) {
        const [step, time] = [steps[i]!, times[i]! + offset]
        // Pool workers are at different steps all the time.
        if (name !== undefined && name === role.lead && !role.isPool) role.clock.goBack(step, time)
        if (role.clock.add(step, time)) role.lead = name ?? role.lead
      }
    }
  }
}
