/**
 * The law of sealing by progress: every rank that ever logged the metric, and lives, is in the row or past
 * it.
 * Judged from the ledger's order and the trainers' own records, with none of the code that decides it.
 */
import type { Entry } from '../../lib/ledger/index.ts'
import { decoded } from '../../lib/query/reading.ts'
import { Kind, type Origin } from '../../lib/record/index.ts'
import { jsonOf } from '../../lib/state/payload.ts'
import type { SealBody } from '../../lib/state/types.ts'
import type { Laws } from './laws.ts'
import type { LedgerFile } from './seams/ledger.ts'
import type { Process } from './world.ts'

interface Life {
  owner: Process | undefined
  role: string
  rank: number
  /** `lost`: taken for ended, as nobody spoke for it; it may come back. */
  state: 'live' | 'ended' | 'out' | 'lost'
  /** Highest step since the last rewind, by metric. */
  reached: Map<string, number>
}

interface Told {
  lives: Map<string, Life>
  /** `<role> <metric>`, in order of first appearance, as seal notes count them. */
  names: string[]
  sealed: Set<string>
}

type Batch = Extract<Entry, { type: 'batch' }>

const newTold = (): Told => ({ lives: new Map(), names: [], sealed: new Set() })

export class SealLaw {
  private readonly laws: Laws
  private readonly told = new Map<LedgerFile, Told>()

  constructor(laws: Laws) {
    this.laws = laws
  }

  private of(file: LedgerFile): Told {
    const told = this.told.get(file) ?? newTold()
    this.told.set(file, told)
    return told
  }

  noted(file: LedgerFile, kind: string, body: Record<string, unknown>): void {
    const { lives } = this.of(file)
    const life = lives.get(body['instance'] as string)
    if (kind === 'joined') {
      const { origin, rank = origin.rank } = body as unknown as { origin: Origin; rank?: number }
      if (origin.role !== 'worker' || origin.inherited !== undefined || lives.has(origin.instance)) return
      const owner = this.laws.journals.get(origin.instance)?.owner
      const role = origin.jobRole ?? 'default'
      lives.set(origin.instance, { owner, role, rank, state: 'live', reached: new Map() })
    } else if (life !== undefined && kind === 'conflict') {
      life.state = 'out'
    } else if (life !== undefined && kind === 'ended' && life.state !== 'out') {
      life.state = body['estimated'] === true ? 'lost' : 'ended'
    }
  }

  took(file: LedgerFile, { instance, firstSeq: first, lastSeq: last, data }: Batch): void {
    const { lives, names } = this.of(file)
    const sender = this.laws.journals.get(instance)?.sender
    const life = lives.get(instance)
    if (sender === undefined) return this.inherited(names, data)
    if (life === undefined) return
    if (life.state === 'lost') life.state = 'live'
    const ofRole = (metrics: string[]): string[] => metrics.map((name) => `${life.role} ${name}`)
    for (const written of sender.records.slice(first - 1, last)) {
      const record = this.laws.calls.placed(instance, written)
      if (record === null) continue
      if (record.kind === Kind.layout) {
        const layout = record.body as { names: string[] }
        for (const name of ofRole(layout.names)) if (!names.includes(name)) names.push(name)
      } else if (record.kind === Kind.resume) {
        const { step } = record.body as { step: number }
        for (const [name, reached] of life.reached) life.reached.set(name, Math.min(reached, step - 1))
      } else if (record.kind === Kind.values) {
        for (const name of ofRole(sender.layouts[record.layout]!)) {
          life.reached.set(name, Math.max(life.reached.get(name) ?? -1, record.step))
        }
      }
    }
  }

  /** What a fork has copied comes from no journal. */
  private inherited(names: string[], data: Uint8Array): void {
    for (const { kind, body } of decoded(data)!.payloads) {
      const layout = kind === Kind.layout ? jsonOf(body)['names'] as string[] : []
      for (const name of layout) if (!names.includes(`default ${name}`)) names.push(`default ${name}`)
    }
  }

  isSealed(file: LedgerFile, metric: string, step: number): boolean {
    return this.of(file).sealed.has(`${metric} ${step}`)
  }

  check(file: LedgerFile, { by, groups }: SealBody): void {
    const { names, sealed } = this.of(file)
    for (const { metrics, steps } of groups) {
      for (const [from, to] of metrics) {
        for (const [start, stride, count] of steps) {
          for (let id = from; id <= to; id++) {
            for (let i = 0; i < count; i++) sealed.add(`${names[id]} ${start + stride * i}`)
          }
        }
      }
    }
    if (by !== 'progress') return
    for (const { metrics, steps } of groups) {
      const top = Math.max(...steps.map(([start, stride, count]) => start + stride * (count - 1)))
      for (const [from, to] of metrics) for (let id = from; id <= to; id++) this.row(file, names[id]!, top)
    }
  }

  private row(file: LedgerFile, metric: string, step: number): void {
    const lives = [...this.of(file).lives.values()].filter(({ role, state }) =>
      state !== 'out' && metric.startsWith(`${role} `))
    const ranks = new Set(lives.filter(({ reached }) => reached.has(metric)).map(({ rank }) => rank))
    for (const rank of ranks) {
      const [life, ...more] = lives.filter((one) => one.rank === rank)
      // Of several lives, who is waited for depends on verdicts that no note tells before they are due.
      if (life === undefined || more.length > 0 || life.state !== 'live') continue
      // A row of a later launch does not wait for a dead rank of an earlier one.
      const diedAt = life.owner?.diedAt ?? Infinity
      if (lives.some(({ owner }) => owner !== undefined && owner.bornAt >= diedAt)) continue
      const at = life.reached.get(metric) ?? -1
      if (at >= step) continue
      this.laws.broken('sealed when all are past',
        `${metric} step ${step} is sealed by progress, but rank ${rank} is at ${at}`)
    }
  }
}
