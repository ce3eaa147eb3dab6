/**
 * What MLflow is told of a run beside metrics: parameters, tags, status. Pure.
 *
 * In: the picture of the run. Out: its facts by name. MLflow keeps the first value of a parameter for good,
 * and the newest of a tag; so a parameter that changes is told as a tag, too.
 */
import { MLFLOW_PARAM_CHARS_MAX, MLFLOW_TAG_CHARS_MAX } from './limits.ts'
import { SNAPSHOT_METRICS_MIN } from '../../record/limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { missingFiles, NO_MISSING_FILES } from '../core-missing-files.ts'
import { keyed, type Named } from './core-keys.ts'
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

const MISSING_FILES = 'rankzero.missing_files'

export const statusOf = (status: string): string => STATUSES[status] ?? 'FAILED'

/** What is not `known` to the server yet. Parameters whose value has changed are tags. */
export function newsOf(
  picture: RunStatus, labels: readonly string[], known: Facts, colons: boolean,
): { params: Fact[]; tags: Fact[] } {
  const params: Fact[] = []
  const tags = tagsOf(picture, labels)
  const missing = missingFiles(picture, 'mlflow')
  if (missing !== null || known.tags.has(MISSING_FILES)) tags.set(MISSING_FILES, missing ?? NO_MISSING_FILES)
  const fields = picture.params.flatMap(({ key, value }) => [...flat([key], value)])
  for (const [key, value] of keyed(fields, colons, known.params)) {
    const before = known.params.get(key)
    if (before === undefined) params.push({ key, value })
    else if (before !== value) tags.set(`${key} now`, textOf(value, MLFLOW_TAG_CHARS_MAX))
  }
  const byKey = keyed([...tags].map(([name, value]) => ({ name, value })), colons, known.tags)
  const fresh = [...byKey].filter(([key, value]) => known.tags.get(key) !== value)
  return { params, tags: fresh.map(([key, value]) => ({ key, value })) }
}

/**
 * MLflow can sort by metrics, but not by tags. Only at the end is it known which names are those of curves.
 *
 * @param known The values that the server has, by key.
 */
export function summaryMetricsOf(
  picture: RunStatus, known: ReadonlyMap<string, string>, colons: boolean,
): { key: string; value: number; timestamp: number; step: 0 }[] {
  const { status, summary = [], metrics, metricCount, endedAt, updatedAt } = picture
  if (status === null || summary.length === 0) return []
  const curves = new Set(metrics.map(({ metric }) => nameOf(metric, colons)))
  // A metric without rows is not listed either, but a small run lists all others.
  const isCut = metricCount > Math.max(metrics.length, SNAPSHOT_METRICS_MIN)
  const items = summary.flatMap(({ key, value }): Named[] => {
    if (!Number.isFinite(value)) return []
    const keys = [key, key.replace(DERIVED, '')].map((one) => nameOf(one, colons))
    let name = isCut || keys.some((one) => curves.has(one)) ? `summary/${key}` : key
    while (curves.has(nameOf(name, colons))) name += '_'
    return [{ name, identity: key, value: String(value) }]
  })
  return [...keyed(items, colons, known)].filter(([key, value]) => known.get(key) !== value)
    .map(([key, value]) => ({ key, value: Number(value), timestamp: endedAt ?? updatedAt, step: 0 }))
}

/** The end of the name of a series that the backend derives from a metric. */
const DERIVED = /\/(min|max|std|coverage|by_step|rank\/\d+|role\/.*)$/

/** By their names in the run. */
function tagsOf(picture: RunStatus, labels: readonly string[]): Map<string, string> {
  const tags = new Map<string, string>()
  const tag = (name: string, value: unknown): void => {
    if (value !== undefined && !tags.has(name)) tags.set(name, textOf(plain(value), MLFLOW_TAG_CHARS_MAX))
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
  // After the script's own tags, which may name another.
  tag('mlflow.user', picture.user)
  for (const { key, divergence } of [...others, ...picture.params]) {
    const byRank = divergence?.map((one) => `${one.ranks}: ${JSON.stringify(one.value)}`).join('; ')
    tag(`${key} by rank`, byRank)
  }
  for (const [index, { rank, host, exit, signal, error }] of picture.failed.entries()) {
    const how = signal ?? (exit === null ? 'unknown' : `exit ${exit}`)
    tag(`failure ${index + 1}`, `rank ${rank} on ${host}: ${how}${error ? `: ${error.message}` : ''}`)
  }
  return tags
}

export const plain = (value: unknown): string =>
  typeof value === 'string' ? value : JSON.stringify(value) ?? 'null'

/** Objects become one parameter per field. The path tells `{ a: { b } }` from `{ 'a/b' }`. */
function* flat(path: readonly string[], value: unknown): Iterable<Named> {
  const hasFields = typeof value === 'object' && value !== null && !Array.isArray(value)
  const fields = hasFields ? Object.entries(value) : []
  for (const [field, each] of fields) yield* flat([...path, field], each)
  if (fields.length > 0) return
  const text = textOf(plain(value), MLFLOW_PARAM_CHARS_MAX)
  yield { name: path.join('/'), identity: path.join('\0'), value: text }
}
