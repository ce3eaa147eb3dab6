/** Converts a probe's count of optimizer updates to the step of a finding. Pure. */
import { stepText, type FindingStep } from '../record/finding-text.ts'
import type { Launch, ObservedProcess } from './types.ts'

type Ranks = Pick<Launch, 'processes'>

const NO_STEP: FindingStep = { step: null }
/** The records in which a probe lists the steps of the updates around a NaN. */
const HISTORIES = ['nonfinite_steps', 'diverged_steps']

export const loggedStep = (step: number | null | undefined): FindingStep =>
  step === null || step === undefined ? NO_STEP : { step, stepCounter: 'logged' }

/** Steps that a rank has counted itself are stored only if no lower rank logs. */
function withStoredSteps({ processes }: Ranks): ObservedProcess[] {
  const lowest = processes.findIndex(({ counters }) => counters['loggedStep'] !== undefined)
  return processes.filter(
    ({ counters, rank }, at) => counters['counted'] !== 1 || (at === lowest && at === rank),
  )
}

const offsetOf = ({ counters }: ObservedProcess): number | undefined => counters['chartOffset']

function fromHistory({ latest }: ObservedProcess, update: number): number | undefined {
  const pairs = HISTORIES.flatMap((type) => latest.get(type)?.record['steps'])
  const step = pairs.find((pair): pair is unknown[] => Array.isArray(pair) && pair[0] === update)?.[1]
  return typeof step === 'number' ? step : undefined
}

/** The lowest rank that knows the steps of the charts speaks for the launch. */
const speakerOf = (launch: Ranks): ObservedProcess | undefined =>
  withStoredSteps(launch).find((process) => offsetOf(process) !== undefined)

/**
 * The step at which the charts have an update, or else the count itself. That count starts with the process,
 * so a launch that has resumed gets no step instead.
 */
export function stepOfUpdate(launch: Ranks, update: number): FindingStep {
  const speaker = speakerOf(launch)
  if (speaker !== undefined) {
    const { chartStride = 1, chartFrom = 0, chartApart } = speaker.counters
    const onLine = update < chartFrom ? -1 : (offsetOf(speaker) ?? 0) + chartStride * update
    const step = fromHistory(speaker, update) ?? onLine
    if (step >= 0) return { step, stepCounter: chartApart === 1 ? 'trainer' : 'logged' }
  }
  const hasResumed = launch.processes.some(({ counters }) => counters['resumed'] === 1)
  return hasResumed ? NO_STEP : { step: update, stepCounter: 'optimizer' }
}

/**
 * The step at which a process has stopped. Without updates, or with several steps in each, that is the last
 * logged one.
 *
 * @param updates Those that it has completed.
 * @param lastStep Of its last stored value. After a kill, that is newer than its counters.
 */
export function stepInProgress(launch: Ranks, updates: number, lastStep: number | null = null): FindingStep {
  const speaker = speakerOf(launch)
  if (updates === 0) {
    const steps = withStoredSteps(launch).map(({ counters }) => counters['loggedStep'])
    return loggedStep(lastStep ?? steps.find((step) => step !== undefined))
  }
  const { chartStride = 1, loggedStep: last } = speaker?.counters ?? {}
  if (chartStride === 1 || last === undefined) return stepOfUpdate(launch, updates)
  const own = stepOfUpdate(launch, updates)
  // Without collectives, the speaker trains on while another rank has stopped.
  if (own.stepCounter === 'logged' && own.step !== null && last > own.step + chartStride)
    return lastStep !== null && Math.abs(lastStep - own.step) <= chartStride ? loggedStep(lastStep) : own
  // A rank that does not log has only automatic metrics, which may count something else.
  const isInUpdate = lastStep !== null && lastStep > last && lastStep <= last + chartStride
  return loggedStep(isInUpdate ? lastStep : last)
}

/** For the message of a finding. */
export const atStep = (at: FindingStep): string => (at.step === null ? '' : ` at ${stepText(at)}`)
