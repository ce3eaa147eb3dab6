/**
 * What MLflow is told of a run beside metrics: parameters, tags, status. Pure.
 *
 * In: the picture of the run. Out: its facts by name. MLflow keeps the first value of a parameter for good,
 * and the newest of a tag; so a parameter that changes is told as a tag, too.
 */
import { MLFLOW_PARAM_CHARS_MAX, MLFLOW_TAG_CHARS_MAX } from './limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { nameOf, textOf } from './core-names.ts'
import { OWNER, type Fact } from './core-requests.ts'

export interface Facts {
  params: ReadonlyMap<string, string>
  tags: ReadonlyMap<string, string>
}

/** MLflow's words for our final statuses; `rankzero.status` has ours. */
const STATUSES: Readonly<Record<string, string>> = {
  finished: 'FINISHED', partial: 'FINISHED', failed: 'FAILED', killed: 'KILLED', preempted: 'KILLED',
  lost: 'KILLED',
}

export const statusOf = (status: string): string => STATUSES[status] ?? 'FAILED'

export function factsOf(picture: RunStatus, labels: readonly string[]): Facts {
  const params = new Map<string, string>()
  const tags = new Map<string, string>()
  const tag = (name: string, value: unknown): void => {
    const key = nameOf(name)
    if (value !== undefined && !tags.has(key)) tags.set(key, textOf(plain(value), MLFLOW_TAG_CHARS_MAX))
  }
  tag(OWNER, picture.run)
  tag('rankzero.key', picture.key)
  tag('rankzero.ranks', picture.ranks)
  tag('rankzero.status', picture.status ?? undefined)
  tag('mlflow.note.content', picture.notes)
  const { commit, command, launch } = picture.provenance ?? {}
  tag('mlflow.source.git.commit', commit ?? undefined)
  tag('mlflow.source.name', launch ?? command)
  tag('group', picture.group)
  for (const label of [...labels, ...picture.tags ?? []]) tag(label, 'true')
  const others = [...picture.summary ?? [], ...picture.others ?? []]
  for (const { key, value } of others) tag(key, value)
  for (const { key, divergence } of [...others, ...picture.params]) {
    const byRank = divergence?.map((one) => `${one.ranks}: ${JSON.stringify(one.value)}`).join('; ')
    tag(`${key} by rank`, byRank)
  }
  for (const [index, { rank, host, exit, signal, error }] of picture.failed.entries()) {
    const how = signal ?? (exit === null ? 'unknown' : `exit ${exit}`)
    tag(`failure ${index + 1}`, `rank ${rank} on ${host}: ${how}${error ? `: ${error.message}` : ''}`)
  }
  for (const { key, value } of picture.params) {
    for (const [name, each] of flat(key, value)) {
      params.set(nameOf(name), textOf(plain(each), MLFLOW_PARAM_CHARS_MAX))
    }
  }
  return { params, tags }
}

/** What is not known there yet. `params` that have another value by now are tags. */
export function newsOf(facts: Facts, known: Facts): { params: Fact[]; tags: Fact[] } {
  const params: Fact[] = []
  const tags = new Map(facts.tags)
  for (const [key, value] of facts.params) {
    const before = known.params.get(key)
    if (before === undefined) params.push({ key, value })
    else if (before !== value) tags.set(nameOf(`${key} now`), textOf(value, MLFLOW_TAG_CHARS_MAX))
  }
  const fresh = [...tags].filter(([key, value]) => known.tags.get(key) !== value)
  return { params, tags: fresh.map(([key, value]) => ({ key, value })) }
}

export const plain = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value) ?? 'null'

/** Objects become one parameter per field. */
function* flat(name: string, value: unknown): Iterable<[string, unknown]> {
  const hasFields = typeof value === 'object' && value !== null && !Array.isArray(value)
  const fields = hasFields ? Object.entries(value) : []
  if (fields.length === 0) yield [name, value]
  for (const [field, each] of fields) yield* flat(`${name}/${field}`, each)
}
