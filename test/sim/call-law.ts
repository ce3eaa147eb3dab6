/** Where calls without a step may be stored, judged by what the trainers know of their batches. */
import { MATCH_DOUBT_MS, MATCH_LONG_MS, MATCH_SHORT_MS } from '../../lib/aggregator/limits.ts'
import { decoded } from '../../lib/query/reading.ts'
import { points, rows } from '../../lib/query/tables/export-rows.ts'
import { Placement, placementOf } from '../../lib/record/call-mark.ts'
import { Kind } from '../../lib/record/index.ts'
import type { LoggedRecord } from '../state/sender.ts'
import type { Life } from './job.ts'
import { isEvident } from './launch-law.ts'
import type { Laws } from './laws.ts'
import type { Scenario } from './scenario.ts'
import { readLedger, type LedgerFile } from './seams/ledger.ts'
import { Violation, type World } from './world.ts'

const LAW = 'a row has one batch'
/** Without faults, a record is durable after this long (ms), whatever its call waits for. */
const DURABLE_AFTER_MS = 5000

/** What the workload can bring about. The tests require that each occurs. */
export const CALL_FEATURES = ['by-tick', 'by-order', 'unmatched', 'waited', 'silent', 'dead'] as const
export type CallFeature = (typeof CALL_FEATURES)[number]

interface Stored {
  step: number
  isUnmatched: boolean
  at: number
}

export class CallLaw {
  /** A batch was stored in a `waiting` note. */
  hasWaited = false
  readonly #laws: Laws
  readonly #world: World
  /** The marked records, by `<instance> <seq>`. */
  readonly #stored = new Map<string, Stored>()

  constructor(laws: Laws, world: World) {
    this.#laws = laws
    this.#world = world
  }

  took(instance: string, data: Uint8Array): void {
    const sender = this.#laws.journals.get(instance)?.sender
    if (sender?.records.some((one) => one.kind === Kind.values && one.mark !== undefined) !== true) return
    const { groups, unmatched } = decoded(data)!
    for (const { seqs, steps, marks } of [...groups, ...unmatched]) {
      for (const [i, seq] of seqs.entries()) {
        const [record, step] = [sender.records[seq - 1]!, steps[i]!]
        if (record.kind !== Kind.values || record.mark === undefined) continue
        const isUnmatched = placementOf(marks?.[i] ?? 0) === Placement.unmatched
        if (sender.origin.rank === 0 && (isUnmatched || step !== record.step)) {
          this.#laws.broken("rank 0's steps stay", `${instance}: step ${record.step} is not stored as such`)
        }
        this.#stored.set(`${instance} ${seq}`, { step, isUnmatched, at: this.#world.now })
      }
    }
  }

  /** The record at the step that it was stored at. Null if it belongs to no row. */
  placed(instance: string, record: LoggedRecord): LoggedRecord | null {
    const stored = this.#stored.get(`${instance} ${record.seq}`)
    if (stored === undefined || record.kind !== Kind.values) return record
    return stored.isUnmatched ? null : { ...record, step: stored.step }
  }

  /** A journal can drop only what is durable, so it would fill up if waiting calls were not. */
  checkProgress({ plan, jobs }: Scenario): void {
    const { loss, duplicate, reorder, delay } = plan.net
    if (plan.faults.length > 0 || plan.secondRun || loss + duplicate + reorder + delay > 0) return
    for (const { journal, loop, process } of jobs[0]!.lives) {
      const due = loop?.calls.findLast(({ at }) => at < this.#world.now - DURABLE_AFTER_MS)
      if (due === undefined || this.#laws.durable(journal.sender.instance) >= due.seq) continue
      this.#laws.broken('waiting fills no journal', `${process.name}: record ${due.seq} is not durable`)
    }
  }

  /** Checks the rows if nothing has hidden which calls belong together, and returns what they show. */
  judge(scenario: Scenario): CallFeature[] {
    const { stepless } = scenario.plan.workload
    const lives = scenario.jobs[0]!.lives.filter(({ loop }) => loop !== undefined)
    const files = this.#laws.ledgers.filter((file) =>
      lives.some(({ journal }) => this.#laws.account(file).durable.has(journal.sender.instance)),
    )
    if (stepless === undefined || lives.length < 2 || files.length !== 1) return []
    const isOneLaunch = lives.every(({ part }) => part.launch === 0)
    const isWhole = lives.every(({ journal }) => journal.lost === 0)
    if (!isEvident(scenario) || !isOneLaunch || !isWhole) return []
    const isSilent = (stepless.pause?.ms ?? 0) > 0 && lives[0]!.step > stepless.pause!.batch
    if (this.#mayHaveTimedOut(lives)) return isSilent ? ['silent'] : []
    this.#checkSteps(lives)
    const hasUnmatched = checkRows(files[0]!, lives)
    const found: Record<CallFeature, boolean> = {
      'by-tick': stepless.hasTicks,
      'by-order': !stepless.hasTicks,
      unmatched: hasUnmatched,
      waited: this.hasWaited,
      silent: isSilent,
      dead: lives.some(({ rank, well, loop }) => rank === 0 && !well && loop!.calls.length > 0),
    }
    return CALL_FEATURES.filter((feature) => found[feature])
  }

  #storedAt({ journal, loop }: Life, batch: number): Stored | undefined {
    return this.#stored.get(`${journal.sender.instance} ${loop!.calls[batch]?.seq}`)
  }

  /** Whether a call was logged so long before a lower rank's call, or its end, was stored. */
  #mayHaveTimedOut(lives: readonly Life[]): boolean {
    return lives.some(({ rank, loop, well }) =>
      loop!.calls.some(({ batch, at }) =>
        lives.some((lower) => {
          if (lower.rank >= rank) return false
          const decidedAt =
            this.#storedAt(lower, batch)?.at ?? this.#laws.endedAt.get(lower.journal.sender.instance)
          // The calls of a failed process wait only briefly, so that the status shows the failure.
          const limit = !well ? MATCH_SHORT_MS : batch === 0 ? MATCH_DOUBT_MS : MATCH_LONG_MS
          return (decidedAt ?? Infinity) - at >= 0.95 * limit
        }),
      ),
    )
  }

  /** Each call is at the step of the same batch on the lowest rank that has logged it. */
  #checkSteps(lives: readonly Life[]): void {
    const inOrder = lives.toSorted((a, b) => a.rank - b.rank)
    for (const life of lives) {
      for (const { batch } of life.loop!.calls) {
        const lowest = inOrder.find(({ loop }) => loop!.calls.length > batch)!
        const [own, due] = [this.#storedAt(life, batch)!, this.#storedAt(lowest, batch)!]
        if (!own.isUnmatched && own.step === due.step) continue
        const where = own.isUnmatched ? 'unmatched' : `at step ${own.step}`
        throw new Violation(LAW, `batch ${batch} of rank ${life.rank} is ${where}, not at step ${due.step}`)
      }
    }
  }
}

/** Returns whether some point is unmatched. */
function checkRows(file: LedgerFile, lives: readonly Life[]): boolean {
  const ledger = readLedger(file)
  // An extra call has batch -1. It has a row if no lower rank is left.
  const all = [...rows(ledger, { metric: 'batch' })].filter(({ max }) => max !== -1)
  const batches = Math.max(...lives.map(({ loop }) => loop!.calls.length))
  if (all.length !== batches) throw new Violation(LAW, `${all.length} rows for ${batches} batches`)
  for (const [batch, { step, min, max, count }] of all.entries()) {
    const ranks = lives.filter(({ loop }) => loop!.calls.length > batch).length
    if (min === batch && max === batch && count === ranks) continue
    throw new Violation(LAW, `step ${step} has batches ${min} to ${max} of ${count} ranks, not ${batch}`)
  }
  return [...points(ledger, { metric: 'batch' })].some(({ rejected }) => rejected === 'unmatched')
}
