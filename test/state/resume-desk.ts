import { expect } from 'vitest'
import { audit } from '../../lib/query/status/audit.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { summarize } from '../../lib/query/summaries.ts'
import { Kind, type Origin } from '../../lib/record/index.ts'
import { formatState } from '../../lib/record/run-state.ts'
import type { Row } from '../../lib/state/types.ts'
import { Desk, finish } from './desk.ts'
import { originOf, Sender } from './sender.ts'

let ids = 0

/** A process with a clock: each record is 1 ms after the one before. */
export class Trainer extends Sender {
  time: number
  private saves = 0

  constructor(rank: number, worldSize: number, startedAt: number, more: Partial<Origin> = {}) {
    super(
      originOf((++ids).toString(16).padStart(16, '0').repeat(2), rank, {
        worldSize,
        startedAt,
        rewindRules: 4,
        ...more,
      }),
    )
    this.time = startedAt
  }

  /** Logs at the steps `from` to `to`, inclusive. */
  train(from: number, to: number, values: (step: number) => Record<string, number>): this {
    for (let step = from; step <= to; step++) this.log(values(step), step, { time: ++this.time })
    return this
  }

  /** `{ rule: undefined }` gives the record of an earlier version. */
  resume(step: number, more: object = {}): this {
    return this.say(Kind.resume, { step, rule: 2, ...more }, ++this.time)
  }

  /** `state_dict()`. */
  save(
    step: number | null = null,
    pending: [number, string[]][] = [],
    updates?: number,
    rank?: number,
  ): string {
    const { instance, meeting, jobRole: role = 'default' } = this.origin
    const [ordinal, time] = [this.saves++, ++this.time]
    const who = { instance: instance.slice(0, 16), job: meeting.slice(0, 8), run: null, role }
    const state = formatState({ ...who, ordinal, time, step, optimizerSteps: null, ...(rank && { rank }) })
    this.say(Kind.checkpoint, { state, pending, updates }, time)
    return state
  }

  /** Without `awaits`, it applies at once, as the record of an earlier version does. */
  load(state: string, awaits?: 'update' | 'value'): this {
    return this.say(Kind.resume, { state, awaits }, ++this.time)
  }
}

export const launchOf = (size: number, startedAt: number): Trainer[] =>
  Array.from({ length: size }, (_, rank) => new Trainer(rank, size, startedAt + rank))

export const newDesk = (): Desk => new Desk(undefined, undefined, true)

/** One launch, as a live aggregator sees it. */
export function deliver(desk: Desk, launch: readonly Sender[]): Desk {
  for (const one of launch) desk.join(one)
  for (const one of launch) desk.take(one)
  for (const one of launch) desk.end(one)
  desk.decide()
  return desk
}

/** What the aggregator's summarizer does. */
export function recompute(desk: Desk): Desk {
  return desk.note('summary', finish(summarize(desk.ledger, desk.resolve().state)))
}

export type Brief = [metric: string, step: number, value: Row['value'], count: number, expected: number]

const brief = ({ metric, step, value, count, expected }: Row): Brief => [metric, step, value, count, expected]

/** What a tracker has that follows amendments and rewinds. */
function streamed(desk: Desk): Brief[] {
  const kept = new Map<string, Row>()
  const stream = readRows(
    desk.ledger,
    1,
    false,
    () => false,
    ({ metric, step }) => {
      for (const [key, row] of kept) if (row.metric === metric && row.step > step) kept.delete(key)
    },
  )
  for (let { value } = stream.next(); value !== 'idle'; { value } = stream.next()) {
    if (value !== 'busy') kept.set(`${value.row.metric} ${value.row.step}`, value.row)
  }
  return [...kept.values()].sort((a, b) => a.metric.localeCompare(b.metric) || a.step - b.step).map(brief)
}

/** Ends the run, checks that status, export, row stream and audit agree, and returns the rows. */
export function finalRows(desk: Desk): Brief[] {
  recompute(desk.drain())
  const exported = [...rows(desk.ledger)]
  // A row that has closed is not sent again only because one more rank begins to log its metric.
  const sent = (all: readonly Brief[]): unknown => all.map((row) => row.slice(0, 4))
  expect(sent(streamed(desk))).toEqual(sent(exported.map(brief)))
  const last = new Map(exported.map((row) => [row.metric, row]))
  const shown = desk.state.metrics(100)
  expect(shown.map(({ metric }) => metric).sort()).toEqual([...last.keys()])
  for (const view of shown) {
    // A row has none of the fields that describe the whole metric.
    const ignored = { abandonedUpTo: null, best: null, goal: null, overall: null, stepMetric: null }
    expect({ ...last.get(view.metric), ...ignored }).toMatchObject({ ...view, ...ignored })
  }
  expect(desk.restart().state.metrics(100)).toEqual(shown)
  desk.ledger.facts['backends'] = JSON.stringify({ mlflow: {} })
  expect(audit(desk.ledger)).toMatchObject({ problems: [], backends: [{ pending: 0 }, { name: 'mlflow' }] })
  return exported.map(brief)
}
