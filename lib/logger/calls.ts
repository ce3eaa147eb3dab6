/**
 * The calls of a run that write, however a user makes them: what has no place in a call is ignored and told
 * once, and nothing throws. Values in place of the options are these options in their order, as in the Python
 * client: `log(values, step, weight)`.
 */
import { messageOf } from '../base/errors.ts'
import type { CountsType } from '../record/index.ts'
import type { Owner } from '../artifact/snapshot.ts'
import type { AgentLink } from './assets/answers.ts'
import { NONE, Versions } from './assets/artifacts.ts'
import { classesToConfusion, numbersToHistogram, partsOf } from './assets/counts.ts'
import type { Recorder } from './recorder.ts'
import { audioOf, figureOf, imageOf, tableOf, videoOf, type Shown } from './assets/showing.ts'
import type { Run } from './types.ts'
import { isName, stepOf } from './values/values.ts'

type Calls = Omit<
  Run,
  | 'role' | 'resumed' | 'lastStep'
  | 'key'
  | 'rank' | 'worldSize' | 'localRank' | 'node' | 'id' | 'dir' | 'config' | 'summary' | 'end' | 'finish'
  | 'stateDict' | 'shouldStop' | 'loadStateDict' | 'waitForId' | typeof Symbol.asyncDispose
>

/** What a call takes: first its arguments, all needed, then the names of its options. */
type Takes = readonly [needed: readonly string[], options?: readonly string[]]

type Show = 'image' | 'figure' | 'audio' | 'video' | 'table'
type Any = <T extends unknown[]>(
  call: string, takes: Takes, write: (...given: T) => void,
) => (...given: unknown[]) => void

const LOG: Takes = [['values'], ['step', 'weight']]

const ALERT = 'title, text, level, wait'

const ARTIFACT: Takes = [['name', 'path'], ['type', 'step', 'aliases', 'metadata', 'sharded', 'policy']]

/** `dir`: parent of the run directories. `runDir`: once it is known. */
export function callsOf(
  recorder: Recorder, dir: string,
  link: AgentLink = { journal: () => '', isRemote: () => false, keepAgent: () => {} },
  owner: Owner = { instance: '0', rank: 0 },
): Calls {
  const versions = new Versions(recorder, dir, link, owner)
  const any: Any = (call, takes, write) => (...given) => {
    const fitting = fit(recorder, call, takes, given)
    if (fitting !== null) write(...fitting as Parameters<typeof write>)
  }
  const slowLog = any('log', LOG, (...given: Parameters<Recorder['log']>) => recorder.log(...given))
  const log = (values: never, options?: never, weight?: unknown, more?: unknown): void => {
    if (weight === undefined && more === undefined) recorder.log(values, options)
    else slowLog(values, options, weight, ...more === undefined ? [] : [more])
  }
  return {
    log,
    params: any('params', [['values']], (values: never) => recorder.params(values)),
    text: any('text', [['line']], (line: never) => recorder.text(line)),
    // An object in second place, such as an Error, is the text and not the options.
    alert: (...given: unknown[]) => given.length === 0 ? recorder.misuse('alert', ALERT, [], 'title')
      : recorder.alert(given[0], { text: given[1], level: given[2], wait: given[3] }),
    asset: any('asset', [['source'], ['name', 'type', 'step', 'metadata']],
      (source: never, options: never) => recorder.asset(dir, source, options)),
    artifact: (...given: unknown[]) => {
      let version = NONE
      const say = (...said: Parameters<Versions['say']>): void => { version = versions.say(...said) }
      any('artifact', ARTIFACT, say)(...given)
      return version
    },
    use: (...given: unknown[]) => {
      let path: string | null = null
      any('use', [['reference']], (reference: string) => { path = versions.use(reference) })(...given)
      return path
    },
    ...showingCalls(recorder, dir, any),
    histogram: any('histogram', [['name', 'values'], ['step']],
      (name: unknown, values: never, options: Counted) =>
        writeCounts(recorder, 'histogram', name, options, () => [numbersToHistogram(values)])),
    confusion: any('confusion', [['name', 'actual', 'predicted'], ['labels', 'step']],
      (name: unknown, actual: never, predicted: never, options: Counted) =>
        writeCounts(recorder, 'confusion', name, options,
          () => partsOf(classesToConfusion(actual, predicted, options?.labels)))),
    html: any('html', [['text']], (text: never) => recorder.html(dir, text)),
    other: any('other', [['key', 'value']],
      (key: string, value: unknown) => recorder.facts('other', key, () => ({ others: { [key]: value } }))),
    tags: any('tags', [['tags']],
      (tags: string[]) => recorder.facts('tags', tags, () => ({ tags: [tags].flat(2) }))),
    name: any('name', [['text']],
      (text: string) => recorder.facts('name', text, () => ({ name: text }))),
    define: any('define', [['metric'], ['reduce', 'best', 'over', 'merge', 'rate', 'stepMetric']],
      (metric: never, options: never) => recorder.define(metric, options)),
    resume: any('resume', [[], ['step', 'metrics']], (options: never) => recorder.resume(options)),
  }
}

interface Shows { step?: number; caption?: string; rate?: number; channels?: number; columns?: string[] }

function showingCalls(recorder: Recorder, dir: string, any: Any): Pick<Calls, Show> {
  const warn = (line: string): void => recorder.refusals.warn(line)
  const show = (call: Show, options: readonly string[], make: (data: never, given: Shows) => Shown) =>
    any(call, [['name', 'data'], options], (name: unknown, data: never, given: Shows | null) => {
      try {
        const { step, caption } = given ?? {}
        const { source, type, extension } = make(data, given ?? {})
        const full = `${name}`.toLowerCase().endsWith(extension) ? `${name}` : `${name}${extension}`
        const about = caption === undefined ? {} : { metadata: { caption } }
        recorder.asset(dir, source, { name: full, type, ...about, ...step !== undefined && { step } })
      } catch (error) {
        recorder.fail(`${call} ${typeof name === 'string' ? name : ''}: ${messageOf(error)}`)
      }
    })
  return {
    image: show('image', ['step', 'caption'], (data) => imageOf(data, warn)),
    figure: show('figure', ['step'], (data) => figureOf(data, warn)),
    audio: show('audio', ['rate', 'step', 'channels'],
      (data, { rate, channels }) => audioOf(data, rate, channels)),
    video: show('video', ['step', 'caption'], videoOf),
    table: show('table', ['columns', 'step'], (data, { columns }) => tableOf(data, columns)),
  }
}

type Counted = { step?: unknown; labels?: readonly string[] } | null

/** They are counted before anything is written, and while nothing is: a getter may still log. */
function writeCounts(
  recorder: Recorder, type: CountsType, name: unknown, options: Counted, make: () => object[],
): void {
  try {
    const given = options?.step
    const step = given === undefined || given === null ? null : stepOf(given)
    if (!isName(name)) throw new Error('a name must have 1 to 1,024 characters')
    if (step === -1) throw new Error('its step must be an integer from 0 to 2^53-1')
    recorder.counts(type, name, step, make())
  } catch (error) {
    recorder.refusals.fail(type, `'${typeof name === 'string' ? name : ''}': ${messageOf(error)}`)
  }
}

/** The arguments as the call has them, or null when it lacks one. */
function fit(
  recorder: Recorder, call: string, [needed, names = []]: Takes, given: unknown[],
): unknown[] | null {
  const first = needed.length
  const options = given[first]
  const isObject = names.length > 0 && typeof options === 'object' && options !== null
  const end = first + (isObject ? 1 : names.length)
  // Of those beyond the last place the first one tells of all.
  const odd = given.slice(end, end + 1)
    .filter((value) => value !== undefined)
    .map((value): [string, unknown] => [`argument ${end + 1}`, value])
  if (isObject) odd.push(...strangeIn(options, names))
  const missing = needed[given.length]
  if (odd.length > 0 || missing !== undefined) {
    const takes = names.length > 0 ? [...needed, `{ ${names.join(', ')} }`] : needed
    recorder.misuse(call, takes.join(', '), odd, missing)
  }
  if (missing !== undefined) return null
  if (isObject) return given.slice(0, end)
  const inOrder = names.map((name, i) => [name, given[first + i]]).filter(([, value]) => value !== undefined)
  return [...given.slice(0, first), Object.fromEntries(inOrder)]
}

function strangeIn(options: object, names: readonly string[]): [string, unknown][] {
  try {
    return Object.entries(options).filter(([name]) => !names.includes(name))
  } catch {
    // Whoever reads them next says so.
    return []
  }
}
