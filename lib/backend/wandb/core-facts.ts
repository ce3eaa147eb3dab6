/**
 * What W&B is told of a run beside its values: name, tags, parameters, what made it, how it ended. Pure.
 *
 * In: the picture of the run, and its place. Out: the content of records.
 */
import { uniqueAxisNames, uniqueNames } from '../../record/role-names.ts'
import type { ParamStatus, RunStatus } from '../../record/run-status.ts'
import type { BackendPlace } from '../port.ts'
import { validGroup, validJobType, validProject, validTag } from './core-names.ts'
import { scriptOf } from './core-program.ts'
import {
  exitRecord, item, preemptingRecord, type Environment, type RunFacts,
} from './core-records.ts'
import { seriesOf } from './core-step.ts'

/** What a run says of its project counts before WANDB_PROJECT, as for W&B's package. */
export const givenProject = (project: string, place: BackendPlace): string =>
  project !== 'default' ? project : place['project'] || 'uncategorized'

export const projectOf = (project: string, place: BackendPlace): string =>
  validProject(givenProject(project, place))

export const givenTags = (place: BackendPlace, ofRun: readonly string[] = []): string[] =>
  [...(place['tags'] ?? '').split(','), ...ofRun].filter(Boolean)

/** The entity is '' if it is left to the server. */
export const runPathOf = (
  { project }: RunStatus, place: BackendPlace,
): { entity: string; project: string; run: string } =>
  ({ entity: place['entity'] ?? '', project: projectOf(project, place), run: place['id'] ?? '' })

/** The wandb drop-in and the importer store `job_type` among the run's other facts. */
const isJobType = ({ key, value }: ParamStatus): boolean => key === 'job_type' && typeof value === 'string'

export const jobTypeOf = ({ others }: RunStatus): string => String(others?.find(isJobType)?.value ?? '')

/** As W&B's package has it: `id` may be in its addresses, and is the last part of the directory's name. */
export function runFactsOf(picture: RunStatus, place: BackendPlace): RunFacts {
  const { run, key, ranks, status, project, name, group = '', notes = '', provenance = {} } = picture
  const config = new Map(picture.params.map(({ key: param, value }) => [param, jsonOf(value)]))
  const differing = [...picture.params, ...picture.others ?? [], ...picture.summary ?? []]
    .filter(({ divergence }) => divergence)
  const byRank = Object.fromEntries(differing.map(({ key: param, divergence }) =>
    [param, Object.fromEntries(divergence!.map(({ ranks: of, value }) => [of, value]))]))
  // W&B has no place for it; a table of runs can be sorted by it.
  const ours = { run, key, ranks, ...status && { status }, ...differing.length > 0 && { by_rank: byRank } }
  if (!config.has('rankzero')) config.set('rankzero', jsonOf(ours))
  return {
    id: place['id'] ?? '', entity: place['entity'] ?? '',
    project: projectOf(project, place), name, group: validGroup(group), notes,
    jobType: validJobType(jobTypeOf(picture)),
    tags: [...new Set(givenTags(place, picture.tags).map(validTag))],
    host: picture.host, startedAt: Number(place['at']), config, remote: provenance.remote ?? '',
    commit: provenance.commit ?? '',
  }
}

export function environmentOf({ provenance, host, startedAt }: RunStatus): Environment {
  const { os = '', python = '', directory = '', gpus = {} } = provenance ?? {}
  const [gpu = ''] = Object.keys(gpus)
  return {
    os, python, ...scriptOf(provenance), directory, host, startedAt, gpu,
    gpus: Object.values(gpus).reduce((sum, count) => sum + count, 0),
  }
}

/** As `pip freeze` has it; '': not known. */
export const requirementsOf = ({ provenance }: RunStatus): string =>
  Object.entries(provenance?.packages ?? {}).map(([name, version]) => `${name}==${version}\n`).join('')

/** What is newest of the metrics that a picture shows, and what was said of the run. */
export const shownOf = ({ metrics }: RunStatus): Uint8Array[] => uniqueNames(metrics)
  .flatMap((name, i) => metrics[i]!.value === null ? [] : [item(seriesOf(name), `${metrics[i]!.value}`)])

/** W&B has these in every step of the history, so they are axes without being logged. */
const OWN_AXES: readonly (string | undefined)[] = ['_runtime', '_timestamp']

/** The declared x axis of each metric that has one. The statistics over its ranks have the same. */
export function axesOf({ metrics, ranks }: RunStatus): Map<string, string> {
  const [names, axes] = [uniqueNames(metrics), uniqueAxisNames(metrics)]
  const taken = new Set(names)
  return new Map(names.flatMap((name, at) => {
    const { stepMetric } = metrics[at]!
    const axis = OWN_AXES.includes(stepMetric) ? stepMetric : axes[at] && seriesOf(axes[at])
    if (axis === undefined) return []
    const derived = ranks > 1 ? ['min', 'max', 'std', 'coverage'].map((what) => `${name}/${what}`) : []
    return [seriesOf(name), ...derived.filter((one) => !taken.has(one))].map((one) => [one, axis] as const)
  }))
}

/** What a script says of the run as a whole, and the assets that are elsewhere. */
export const saidValuesOf = (
  { others = [], summary = [], assets }: RunStatus,
): Map<string, string> => new Map([
  ...[...others.filter((one) => !isJobType(one)), ...summary]
    .map(({ key, value }) => [seriesOf(key), jsonOf(value)] as const),
  ...(assets?.newest ?? []).flatMap(({ name, uri }) =>
    uri === undefined ? [] : [[`asset ${name}`, jsonOf(uri)] as const]),
])

/** The duration of the run so far. */
export const secondsOf = ({ startedAt, endedAt, updatedAt }: RunStatus): number =>
  Math.max(0, Math.round(((endedAt ?? updatedAt) - startedAt) / 1000))

/** As W&B's own package ends a run: with 255 after Ctrl-C, and a word before it where the run may go on. */
export function endOf(status: string, picture: RunStatus): Uint8Array[] {
  const end = exitRecord(exitCodeOf(status, picture), secondsOf(picture))
  return status === 'preempted' ? [preemptingRecord(), end] : [end]
}

export function exitCodeOf(status: string, { failed }: RunStatus): number {
  const { exit = null } = failed.findLast(({ recovered }) => !recovered) ?? {}
  const isStopped = ['killed', 'preempted', 'lost'].includes(status)
  return ['finished', 'partial'].includes(status) ? 0 : isStopped ? 255 : exit || 1
}

const jsonOf = (value: unknown): string => JSON.stringify(value) ?? 'null'
