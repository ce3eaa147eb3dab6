/**
 * What Comet is told of a run beside rows and texts: name, tags, parameters, nodes, what made it. Pure.
 *
 * In: the picture of the run. Out: its facts, and the requests for those that the server does not know yet.
 * Invariant: each fact overwrites itself, so one that is told again changes nothing; the newest holds.
 */
import { COMET_EARLIER_RUNS_MAX, COMET_PARAMETERS_BATCH } from './limits.ts'
import { uniqueNames } from '../../record/role-names.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { RunExtras } from '../../record/value-labels.ts'
import { listOf } from '../core-json.ts'
import { missingFiles, NO_MISSING_FILES } from '../core-missing-files.ts'
import { graphRequest } from './core-assets.ts'
import { nameOf, textOf } from './core-names.ts'
import { gitOf, systemOf } from './core-provenance.ts'
import {
  addTags, gitMetadata, logOther, oneParameter, parameters, systemDetails, systemInfo, type Request,
} from './core-requests.ts'

/** By kind and name, JSON each. */
export type Facts = Map<string, string>

/** A request, and the facts that the server knows once it has been answered. */
export interface Telling {
  request: Request
  facts: readonly (readonly [string, string])[]
}

const KINDS = ['other', 'tag', 'param', 'node', 'git', 'system', 'graph'] as const

/** Whose experiment it is; told first. And which runs were in it before. */
const [OWNER, EARLIER] = ['rankzero run', 'rankzero earlier runs']
const CREATOR = 'Created from'
export const MISSING_FILES = 'rankzero missing files'
export const LAST_VALUE = 'rankzero last value/'

/** Of what the server answers when asked for others, or parameters. Null: it has none of this name. */
export function currentOf(answer: Readonly<Record<string, unknown>> | null, wanted: string): string | null {
  const values = Array.isArray(answer?.['values']) ? answer['values'] as Record<string, unknown>[] : []
  const current = values.find(({ name }) => name === wanted)?.['valueCurrent']
  return typeof current === 'string' ? current : null
}

/** The others that the server has, as text. */
export const othersOf = (answer: Readonly<Record<string, unknown>> | null): Map<string, unknown> =>
  new Map(listOf(answer?.['values']).map(({ name, valueCurrent }) => [String(name), valueCurrent]))

/** Those that the server has already. Each takes a call, and a resumed job has few to spare. */
export const keptOthers = (facts: Facts, others: ReadonlyMap<string, unknown>): Facts =>
  new Map([...facts].filter(([fact, json]) =>
    fact.startsWith('other ') && others.get(fact.slice('other '.length)) === String(JSON.parse(json))))

/**
 * The true last values of metrics whose curves end with abandoned steps. Those of earlier jobs stay true.
 *
 * @param told The others that the server has.
 */
export function lastValuesOf(
  { metrics }: RunStatus, tails: ReadonlyMap<string, unknown>, told: ReadonlyMap<string, unknown>,
): Facts {
  return new Map(uniqueNames(metrics).flatMap((metric, i) => {
    const name = nameOf(LAST_VALUE + metric)
    return tails.has(metric) || told.has(name) ? [[`other ${name}`, JSON.stringify(metrics[i]?.value)]] : []
  }))
}

/** Null: nobody's, as far as known. */
export const ownerOf = (others: Readonly<Record<string, unknown>> | null): string | null =>
  currentOf(others, OWNER)

/** Other runs that have been in it, the newest last. */
export function earlierOf(others: Readonly<Record<string, unknown>> | null, run: string): string[] {
  const told = currentOf(others, EARLIER)?.split(', ') ?? []
  const all = new Set([...told, ownerOf(others) ?? run])
  return [...all].filter((one) => one !== run).slice(-COMET_EARLIER_RUNS_MAX)
}

export function factsOf(
  picture: RunStatus, tags: readonly string[], earlier: readonly string[] = [],
  view: RunExtras | null = null, hasLackedFiles = false,
): Facts {
  const facts: Facts = new Map()
  const set = (kind: typeof KINDS[number], name: string, value: unknown): void => {
    facts.set(`${kind} ${nameOf(name)}`, JSON.stringify(value) ?? 'null')
  }
  set('other', OWNER, picture.run)
  if (earlier.length > 0) set('other', EARLIER, earlier.join(', '))
  set('other', 'Name', textOf(picture.name))
  // Framework loggers set it to their own name.
  if (!picture.others?.some(({ key }) => key === CREATOR)) set('other', CREATOR, 'rankzero')
  set('other', 'rankzero ranks', picture.ranks)
  if (picture.status !== null) set('other', 'rankzero status', picture.status)
  const missing = missingFiles(picture, 'comet')
  if (missing !== null || hasLackedFiles) set('other', MISSING_FILES, missing ?? NO_MISSING_FILES)
  // Comet's own names for them: its table groups experiments by an other.
  for (const what of ['group', 'notes'] as const) {
    if (picture[what] !== undefined) set('other', what, textOf(picture[what]))
  }
  for (const { key, value, divergence } of [...picture.summary ?? [], ...picture.others ?? []]) {
    if (!facts.has(`other ${nameOf(key)}`)) set('other', key, plainOf(value))
    if (divergence !== undefined) set('other', `${key}, by rank`, byRank(divergence))
  }
  for (const tag of [...tags, ...picture.tags ?? []]) set('tag', tag, true)
  for (const { key, value, divergence } of picture.params) {
    for (const [name, each] of view?.replaced.has(key) ? [] : flat(key, value)) set('param', name, each)
    if (divergence !== undefined) set('other', `${key}, by rank`, byRank(divergence))
  }
  for (const { name, context, value } of view?.params() ?? []) {
    const prefix = context === null ? '' : `${nameOf(context)}\n`
    facts.set(`param ${prefix}${nameOf(name)}`, JSON.stringify(parameterValueOf(value)))
  }
  if (view?.hasNestedParams) set('other', 'hasNestedParams', true)
  if (view?.graph) set('graph', 'model', view.graph)
  for (const [host, ranks] of nodesOf(picture)) set('node', host, `ranks ${ranks}`)
  const git = gitOf(picture.provenance ?? {})
  if (git !== null) set('git', 'metadata', git)
  for (const [field, value] of systemOf(picture.provenance ?? {})) set('system', field, value)
  for (const { name, thinned = 0, shortened = 0, rejected = 0, assets } of picture.backends) {
    if (name !== 'comet') continue
    if (thinned > 0) set('other', 'rankzero points not sent', thinned)
    if (shortened > 0) set('other', 'rankzero rows without min, max, std', shortened)
    if (rejected > 0) set('other', 'rankzero points refused', rejected)
    if ((assets?.rejected ?? 0) > 0) set('other', 'rankzero assets refused', assets!.rejected)
  }
  for (const [index, failure] of picture.failed.entries()) {
    set('other', `failure ${index + 1}`, textOf(failureText(failure)))
  }
  return facts
}

/** The name in a `param` fact follows its context and a line break, which no name has. */
export function parameterOf(fact: string): { parameterName: string; context: string | null } {
  const at = fact.indexOf('\n')
  return { parameterName: fact.slice(at + 1), context: at < 0 ? null : fact.slice(0, at) }
}

/** Objects become one parameter per field, as far as they go. */
function* flat(name: string, value: unknown): Iterable<[string, unknown]> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    const fields = Object.entries(value)
    if (fields.length === 0) yield [name, '{}']
    for (const [field, each] of fields) yield* flat(`${name}/${field}`, each)
  } else yield [name, parameterValueOf(value)]
}

/** Objects, and other lists than of plain values, are text. */
const parameterValueOf = (value: unknown): unknown =>
  value === null || (Array.isArray(value) && value.every(isPlain)) ? value : plainOf(value)

const byRank = (divergence: readonly { ranks: string; value: unknown }[]): string =>
  textOf(divergence.map(({ ranks, value }) => `${ranks}: ${JSON.stringify(value)}`).join('; '))

/** Others are of one value each. */
const plainOf = (value: unknown): unknown => typeof value === 'string' ? textOf(value)
  : isPlain(value) && value !== null ? value : textOf(JSON.stringify(value))

const isPlain = (value: unknown): boolean => value === null || typeof value !== 'object'

/** Their ranks, as the members say. */
function nodesOf({ members }: RunStatus): Map<string, string> {
  const ranks = new Map<string, Set<number>>()
  for (const { host, rank } of members) ranks.set(host, (ranks.get(host) ?? new Set()).add(rank))
  return new Map([...ranks].map(([host, all]) => [host, [...all].sort((a, b) => a - b).join(',')]))
}

export function failureText({ rank, host, exit, signal, cause, error, lastStep, recovered }:
RunStatus['failed'][number]): string {
  const who = rank < 0 ? 'the command' : `rank ${rank}`
  const how = signal !== null ? `signal ${signal}` : exit !== null ? `exit ${exit}` : cause
  const step = lastStep === null ? '' : `, last step ${lastStep}`
  const what = error === undefined ? '' : `: ${error.type}: ${error.message}`
  return `${who} on ${host}: ${how}${step}${recovered ? ', recovered' : ''}${what}`
}

/**
 * The requests that tell what is new, most wanted first. `now`: ms since the epoch; `singly`: the server has
 * no batches.
 */
export function tellings(key: string, facts: Facts, known: Facts, now: number, singly = false): Telling[] {
  const fresh = [...facts].filter(([fact, value]) => known.get(fact) !== value)
  const of = (kind: typeof KINDS[number]): (readonly [string, string])[] =>
    fresh.filter(([fact]) => fact.startsWith(`${kind} `))
  const bare = (fact: string): string => fact.slice(fact.indexOf(' ') + 1)
  const out: Telling[] = []
  for (const fact of of('other')) {
    const request = logOther(key, bare(fact[0]), JSON.parse(fact[1]) as string)
    out.push({ request, facts: [fact] })
  }
  const tags = of('tag')
  if (tags.length > 0) out.push({ request: addTags(key, tags.map(([fact]) => bare(fact))), facts: tags })
  const params = of('param')
  const size = singly ? 1 : COMET_PARAMETERS_BATCH
  for (let at = 0; at < params.length; at += size) {
    const some = params.slice(at, at + size)
    const values = some.map(([fact, value]) => ({
      ...parameterOf(bare(fact)), parameterValue: JSON.parse(value) as unknown, step: null,
      source: 'manual' as const, timestamp: now,
    }))
    out.push({ request: singly ? oneParameter(key, values[0]!) : parameters(key, values), facts: some })
  }
  const nodes = of('node')
  if (nodes.length > 0) {
    const pairs = nodes.map(([fact, value]) => (
      { key: `node ${bare(fact)}`, value: JSON.parse(value) as string }))
    out.push({ request: systemInfo(key, pairs), facts: nodes })
  }
  for (const fact of of('git')) {
    out.push({ request: gitMetadata(key, JSON.parse(fact[1]) as object), facts: [fact] })
  }
  const system = of('system')
  if (system.length > 0) {
    const fields = system.map(([fact, value]) => [bare(fact), JSON.parse(value) as unknown])
    out.push({ request: systemDetails(key, Object.fromEntries(fields) as object), facts: system })
  }
  for (const fact of of('graph')) {
    out.push({ request: graphRequest(key, JSON.parse(fact[1]) as string), facts: [fact] })
  }
  return out
}
