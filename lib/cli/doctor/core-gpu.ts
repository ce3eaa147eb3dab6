/** Judges what the jobs of lib/python/bridges/doctor_gpu.py have seen and stored. Pure. */
import type { LoggedPoint } from '../../read.ts'
import type { Finding } from '../../record/diagnosis.ts'

/** The ranks in which doctor_gpu.py injects the faults. */
const [NAN_RANK, HANG_RANK] = [1, 0]

/** Its value is Python's text of the float. */
type Expected = [metric: string, step: number, value: string, weight: number | null]

interface Stage<Result = null> {
  result?: Result
  points?: Expected[]
  error?: string
}

/** A job's JSON file. */
export interface Seen {
  platform?: Record<string, string>
  weights?: Stage<string>
  values?: Stage
  synchronizations?: Stage<string[]>
  graph?: Stage
  error?: string
}

export interface Evidence {
  plain: Seen
  logged: Seen
  faults: Seen
  /** Of the job `logged`. */
  points: readonly Pick<LoggedPoint, 'metric' | 'step' | 'value' | 'weight'>[]
  /** Of the job `faults`. */
  findings: readonly Pick<Finding, 'kind' | 'ranks'>[]
}

export interface GpuCheck {
  name: string
  /** `not run`: its program does not work without rankzero either, or not on this device. */
  result: 'passed' | 'failed' | 'not run'
  detail: string
}

type Verdict = Omit<GpuCheck, 'name'>
type StageName = 'weights' | 'values' | 'synchronizations' | 'graph'

const passed = (detail: string): Verdict => ({ result: 'passed', detail })
const failed = (detail: string): Verdict => ({ result: 'failed', detail })

export function judge(evidence: Evidence): GpuCheck[] {
  const { plain, logged } = evidence
  const ofStage = (stage: StageName, verdict: () => Verdict): Verdict => {
    const [without, own] = [errorOf(plain, stage), errorOf(logged, stage)]
    if (without !== null) return { result: 'not run', detail: `without rankzero: ${without}` }
    return own === null ? verdict() : failed(own)
  }
  return Object.entries({
    values: ofStage('values', () => valuesVerdict(evidence)),
    synchronization: ofStage('synchronizations', () => {
      const own = new Set(logged.synchronizations?.result)
      const added = [...own.difference(new Set(plain.synchronizations?.result))]
      return added.length === 0 ? passed('none is added') : failed(`added by ${added.join(', ')}`)
    }),
    'graph capture': ofStage('graph', () => passed('training steps are captured and replayed')),
    weights: ofStage('weights', () =>
      logged.weights?.result === plain.weights?.result
        ? passed('equal to those of a run without rankzero')
        : failed('differ from those of a run without rankzero'),
    ),
    NaN: findingVerdict(evidence, 'nonfinite', NAN_RANK),
    hang: findingVerdict(evidence, 'hang', HANG_RANK),
  }).map(([name, verdict]) => ({ name, ...verdict }))
}

function errorOf(seen: Seen, name: StageName): string | null {
  const stage = seen[name]
  return stage === undefined ? (seen.error ?? 'it needs CUDA') : (stage.error ?? null)
}

function valuesVerdict({ logged, points }: Evidence): Verdict {
  const stored = new Map(points.map((point) => [`${point.step} ${point.metric}`, point]))
  const stages = [logged.values, logged.weights, logged.synchronizations, logged.graph]
  const expected = stages.flatMap((stage) => stage?.points ?? [])
  const wrong = expected.flatMap(([metric, step, text, weight]) => {
    const point = stored.get(`${step} ${metric}`)
    const value = Number(text.replace('inf', 'Infinity'))
    if (Object.is(point?.value, value) && point?.weight === weight) return []
    const found = point === undefined ? 'is missing' : `is ${point.value} with weight ${point.weight}`
    return `${metric} at step ${step} ${found}, but was ${value} with weight ${weight}`
  })
  return wrong.length === 0
    ? passed(
        `${expected.length} points of ${new Set(expected.map(([metric]) => metric)).size} metrics are exact`,
      )
    : failed(`${wrong.length} of ${expected.length} points differ: ${wrong[0]}`)
}

function findingVerdict({ findings, faults }: Evidence, kind: Finding['kind'], rank: number): Verdict {
  const ranks = findings.find((one) => one.kind === kind)?.ranks.join(', ')
  if (ranks === undefined) return failed(faults.error ?? 'it was not reported')
  return ranks === `${rank}`
    ? passed(`the finding names rank ${rank}`)
    : failed(`the finding names ${ranks === '' ? 'no rank' : `rank ${ranks}`} instead of rank ${rank}`)
}
