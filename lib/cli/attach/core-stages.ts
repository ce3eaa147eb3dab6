/**
 * Which of its earlier runs a stage of a resumed job continues. Pure.
 *
 * The script may repeat or skip finished stages, so their order proves nothing. An extra run loses nothing,
 * so a stage that fits several runs continues none.
 */
import { partOf } from '../../rank/index.ts'

export interface EarlierStage {
  run: string
  /** Of its ranks; see `Bodies['open']['stage']`. */
  labels: readonly string[]
  /** Each of its ranks has ended it without an error. */
  isFinished: boolean
  /** Its job was interrupted after it had finished, so that another stage may be due. */
  isOutlived: boolean
  /** What its script has logged; null if that is not known. */
  metrics: readonly string[] | null
  /** The caller has loaded a checkpoint that this run saved. */
  hasSaved: boolean
}

export interface StageRequest {
  label: string
  /** It is the first `init()` of this job. */
  isFirst: boolean
  /** The runs that other stages of this job have continued. */
  taken: readonly (string | null)[]
}

const FIELDS = ['named', 'config', 'command', 'script'] as const
type Field = (typeof FIELDS)[number]

const fieldOf = (label: string, field: Field): string => label.split(':')[FIELDS.indexOf(field)] ?? ''

/** A job of one training and its evaluations resumes like a job of one run. */
function isEvaluation({ isFinished, metrics }: EarlierStage, first: EarlierStage | undefined): boolean {
  const trained = first?.metrics ?? []
  return isFinished && trained.length > 0 && metrics?.every((one) => !trained.includes(one)) === true
}

/** @param stages The job's first run, then the others. @returns Null for a new run. */
export function chooseStage(stages: readonly EarlierStage[], request: StageRequest): string | null {
  const { label, isFirst, taken } = request
  const [first] = stages
  const equalIn = (...fields: Field[]): EarlierStage[] =>
    stages.filter(({ labels }) =>
      labels.some((other) => fields.every((field) => fieldOf(other, field) === fieldOf(label, field))),
    )
  const only = (found: EarlierStage[]): EarlierStage | undefined => (found[1] ? undefined : found[0])
  const hasConfig = fieldOf(label, 'config') !== ''
  // A job that may have only one stage can have a timestamp in its name.
  const isRenamed = first?.hasSaved === true || (hasConfig && equalIn('config', 'command').length > 0)
  const sameName = equalIn('named')
  const hasName = partOf(fieldOf(label, 'named'), 'name') !== null
  const exact =
    only(stages.filter((one) => one.hasSaved && (!one.isFinished || sameName.includes(one)))) ??
    only(equalIn('named', 'config', 'command')) ??
    (hasConfig ? only(equalIn('named', 'config')) : undefined) ??
    (isFirst && isRenamed ? only([...stages]) : undefined)
  const onlyTraining = (found: readonly EarlierStage[]): EarlierStage | undefined =>
    only(found.filter((one) => !isEvaluation(one, first)))
  // A config may gain a checkpoint path or more steps, but it may also be that of the next seed.
  const similar = onlyTraining(hasName ? sameName : equalIn('script'))
  const isExtended = isFirst && similar === first && stages.every(({ isFinished }) => isFinished)
  const likely = similar && sameName.includes(similar) && (!similar.isFinished || isExtended)
  const isLikeAnother = [sameName, equalIn('script')].some((alike) => alike.length > 0 && alike[0] !== first)
  const isSole = isFirst && !isLikeAnother && onlyTraining(stages)?.isOutlived === false
  const chosen = exact ?? (likely ? similar : isSole ? first : undefined)
  return chosen === undefined || taken.includes(chosen.run) ? null : chosen.run
}
