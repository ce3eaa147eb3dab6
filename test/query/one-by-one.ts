/**
 * Rows and points of a ledger the slow way: every batch decoded whole, every record an object, each compared
 * with the others, each row by `reduce` and `quantiles`. What lib/query gives by column must be the same, bit
 * for bit.
 */
import type { Ledger } from '../../lib/ledger/index.ts'
import { newState } from '../../lib/query/reading.ts'
import { jsonNumber } from '../../lib/record/index.ts'
import { expectedOf } from '../../lib/state/rows/expected.ts'
import { attemptOf, isAccepted } from '../../lib/state/membership/members.ts'
import type { Member, Metric } from '../../lib/state/model.ts'
import { newSample } from '../../lib/state/rows/reduce.ts'
import { rowOf } from '../../lib/state/rows/row.ts'
import type { Point, Row } from '../../lib/state/types.ts'
import { decodeBatch } from '../../lib/wire/index.ts'
import { select } from '../../lib/state/rows/surviving.ts'

interface Told {
  member: Member
  life: number
  seq: number
  step: number
  time: number
  weight: number
  value: number
}

export function oneByOne(ledger: Ledger): { rows: Row[]; points: Point[] } {
  const state = newState()
  for (const entry of ledger.entries()) state.apply(entry)
  const { members, metrics } = state.inside()
  const lives = members.seats().flatMap((seat) => seat.lives)
  const told = new Map<Metric, Told[]>()
  const acked = new Map<string, number>()
  for (const entry of ledger.entries()) {
    const member = entry.type === 'batch' ? members.get(entry.instance) : undefined
    if (entry.type !== 'batch' || member?.seat == null) continue
    const last = acked.get(entry.instance) ?? 0
    acked.set(entry.instance, Math.max(last, entry.lastSeq))
    for (const { layout, count, seqs, steps, times, weights, values } of decodeBatch(entry.data).groups) {
      member.layouts.get(layout)?.shape.metrics.forEach((metric, column) => {
        const all = told.get(metric) ?? []
        told.set(metric, all)
        for (let i = 0; i < count; i++) {
          if (seqs[i]! <= last) continue
          all.push({
            member, life: lives.indexOf(member), seq: seqs[i]!, step: steps[i]!, time: times[i]!,
            weight: weights?.[i] ?? NaN, value: values[column * count + i]!,
          })
        }
      })
    }
  }
  const out = { rows: [] as Row[], points: [] as Point[] }
  for (const [metric, all] of [...told].sort(([a], [b]) => a.name < b.name ? -1 : 1)) {
    if (metric.name.startsWith('sys/')) continue
    all.sort((a, b) => a.step - b.step || a.life - b.life || a.seq - b.seq)
    for (const step of new Set(all.map((one) => one.step))) {
      const here = all.filter((one) => one.step === step)
      const counted = select(metric.family, step, here.filter(({ member }) => isAccepted(member)))
      const won = [...new Map(counted.map((one) => [one.member.seat, one])).values()]
      out.points.push(...here.map((one) => pointOf(metric, one, won.includes(one))))
      if (won.length === 0) continue
      const sample = { ...newSample(won.length), n: won.length }
      won.forEach(({ member, value, weight }, i) => {
        sample.ranks[i] = member.seat!.rank
        sample.values[i] = value
        sample.weights[i] = weight
      })
      const { sealed, amended } = metric.family
      const expected = expectedOf(metric.family, won.map(({ member }) => member))
      out.rows.push(rowOf(metric, step, sample, metrics.viewOf(metric),
        { expected, sealed: sealed.has(step), amended: amended.has(step) }))
    }
  }
  return out
}

function pointOf(metric: Metric, { member, step, value, weight, time }: Told, hasWon: boolean): Point {
  return {
    metric: metric.name, role: metric.role, step, rank: member.unpack().origin.rank, value: jsonNumber(value),
    weight: Number.isNaN(weight) ? null : jsonNumber(weight), time, instance: member.instance,
    attempt: attemptOf(member),
    ...member.state === 'rank-conflict' ? { rejected: 'rank-conflict' as const } : {},
    ...isAccepted(member) && member.launch !== null && !hasWon ? { superseded: true as const } : {},
  }
}
