/** Judges a run by the lineage of its weights: a value is true if they are the newest ones or an ancestor. */
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { jsonOf } from '../../lib/state/payload.ts'
import { selectNamed } from '../../lib/state/rows/surviving.ts'
import { decodeBatch } from '../../lib/wire/index.ts'
import { HISTOGRAM } from './process.ts'
import { BATCHES, Program, type Attempt, type Value } from './program.ts'

interface Shown {
  metric: string
  step: number
  weights: number
  count: number
}

export interface Verdict {
  faults: string[]
  /** How many true values had to stay, and how many dead ones had to go. */
  kept: number
  discarded: number
}

/** The surviving rows and histograms, and the step at which each value is stored. */
function read({ cluster: { ledger, state } }: Program): { shown: Shown[]; stepOf: (value: Value) => number } {
  const steps = new Map<string, number>()
  const histograms = ledger.list.flatMap((entry) => {
    if (entry.type !== 'batch') return []
    const [{ groups, payloads }, member] = [decodeBatch(entry.data), state.roster.get(entry.instance)!]
    for (const group of groups)
      for (const [i, seq] of group.seqs.entries()) steps.set(`${member.instance} ${seq}`, group.steps[i]!)
    return payloads
      .filter(({ kind }) => kind === Kind.counts)
      .map(({ seq, body }) => {
        const { step, histogram } = jsonOf(body) as { step: number; histogram: { sum: number } }
        steps.set(`${member.instance} ${seq}`, step)
        return { member, seq, metric: HISTOGRAM, step, weights: histogram.sum, count: 1 }
      })
  })
  const surviving = [...Map.groupBy(histograms, ({ step }) => step)].flatMap(([step, all]) =>
    selectNamed(state.timeline, HISTOGRAM, step, all).slice(-1),
  )
  const merged = [...rows(ledger)].map((row) => ({ ...row, weights: Number(row.value) }))
  return {
    shown: [...merged, ...surviving],
    stepOf: ({ process, seq }) => steps.get(`${process.worker.instance} ${seq}`)!,
  }
}

/** Whether the program has given `other` the step of a true value, which may then be replaced. */
function mayReplace(program: Program, value: Value, other: Value): boolean {
  const { values } = program
  const isLater = values.indexOf(other) > values.indexOf(value)
  // A rewind gives the step back to the training's own value.
  if (value.step !== null) return isLater || value.kind !== 'training'
  // Training can reach an evaluation that was stored after the end of its curve.
  if (value.kind === 'loaded') return isLater
  return isLater && other.kind === 'training' && isMiscounted(program, value)
}

/**
 * After an extra validation, calls without a step pair each validation with the next epoch's loss. Only an
 * optimizer then shows which of the two a state precedes.
 */
const isMiscounted = ({ style }: Program, value: Value): boolean =>
  style.steps === 'none-by-epoch' && !style.hasOptimizer && value.isAfterExtraValidation

/** Whether an attempt shows that it has replaced the weights of a dead value. */
function hasEvidence(
  { style, values, attempts }: Program,
  attempt: Attempt,
  value: Value,
  step: number,
): boolean {
  const [index, isLong] = [attempts.indexOf(attempt), attempt.batches >= 2 * BATCHES]
  if (attempt.hasState) {
    if (value.kind !== 'blind') return style.hasOptimizer || isLong
    // Its step is all that tells its checkpoint, so the run must have one counter of that kind.
    const next = style.steps === 'batch' ? attempt.batch : attempt.batch / BATCHES
    const hasOneCounter =
      style.steps !== 'restart' && !values.some(({ metric }) => metric === 'pretrain/loss')
    return (style.hasOptimizer || isLong) && hasOneCounter && step > next
  }
  if (!style.hasSteps || !isLong || !attempt.isNewLaunch) return false
  const stepsOf = (metric: string, attemptCount: number): (number | null)[] =>
    values
      .filter((one) => one.metric === metric && one.attempts === attemptCount && one.kind === 'training')
      .map((one) => one.step)
  const loss = values.find((one) => one.attempts === index + 1)!.metric
  const repeats = stepsOf(loss, index + 1)
    .slice(0, 2)
    .every((one) => stepsOf(loss, index).includes(one))
  const isOrdered = style.steps !== 'restart' || value.metric.includes('val') || value.metric === HISTOGRAM
  return repeats && isOrdered && step > (stepsOf(value.metric, index + 1)[1] ?? Infinity)
}

function mustGo(program: Program, value: Value, step: number): boolean {
  const { values, attempts } = program
  const { metric, weights } = value
  // The row may be that of the same score from a job that did not load the state.
  if (
    values.some(
      (one) => one !== value && one.kind === 'blind' && one.metric === metric && one.weights === weights,
    )
  )
    return false
  if (isMiscounted(program, value)) return false
  const lastAlive = attempts.findLastIndex(({ from }) => from.includes(weights))
  const [killer, ...later] = attempts.slice(Math.max(value.attempts, lastAlive + 1))
  const origin = attempts.findLast(({ firstUpdate }) => firstUpdate <= weights)
  // A state shows only what followed it, and a launch without one only what preceded the launch.
  const witnesses = later.filter(({ hasState, from }) => hasState && origin?.from.at(-1) === from.at(-1))
  return [killer ?? [], witnesses].flat().some((one) => hasEvidence(program, one, value, step))
}

export function judge(program: Program): Verdict {
  const { shown, stepOf } = read(program)
  const alive = new Set(program.trained)
  const verdict: Verdict = { faults: [], kept: 0, discarded: 0 }
  for (const [metric, all] of Map.groupBy(program.values, (one) => one.metric)) {
    const byStep = Map.groupBy(all, stepOf)
    for (const value of all) {
      const { weights, ranks } = value
      const [step, what] = [stepOf(value), `${metric} of weights ${weights}`]
      const own = shown.filter((row) => row.metric === metric && row.weights === weights)
      if (alive.has(weights)) {
        if (byStep.get(step)!.some((other) => other !== value && mayReplace(program, value, other))) continue
        verdict.kept++
        if (own.length === 0) verdict.faults.push(`${what} is missing at step ${step}`)
        else if (!own.some(({ count }) => count === ranks)) verdict.faults.push(`${what} lacks a rank`)
      } else if (mustGo(program, value, step)) {
        verdict.discarded++
        if (own.some((row) => row.step === step))
          verdict.faults.push(`${what} is dead, but stays at step ${step}`)
      }
    }
  }
  return verdict
}

/** Judges the programs of `count` seeds. Each fault names its program. */
export function checkSeeds(first: number, count: number, check = (_: Program, _seed: number) => {}): Verdict {
  const all: Verdict = { faults: [], kept: 0, discarded: 0 }
  for (let seed = first; seed < first + count; seed++) {
    const program = new Program(seed)
    const { faults, kept, discarded } = judge(program)
    const story = `seed ${seed} ${JSON.stringify(program.style)} ${program.story.join(', ')}`
    if (faults.length > 0) all.faults.push(`${story}: ${faults.slice(0, 3).join('; ')}`)
    all.kept += kept
    all.discarded += discarded
    check(program, seed)
  }
  return all
}
