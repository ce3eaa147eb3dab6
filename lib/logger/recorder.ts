/**
 * What a worker holds: log() and its siblings, written into the journal of this process.
 *
 * In: whatever user code passes. Out: records. Invariants: no method throws or waits for anybody; what is not
 * a point is counted and told once; a call costs no allocation while it has the keys of one of the last
 * shapes; the journal's begin and commit are never interleaved (calls from within getters wait for the outer
 * call to finish). It starts no agent and installs no hook: worker-run.ts does.
 */
import { Buffer } from 'node:buffer'
import { monotonicMs, wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { JournalWriter } from '../journal/index.ts'
import { RECORD_BYTES_MAX } from '../journal/limits.ts'
import { REENTRANT_MAX } from './limits.ts'
import { Marks, ofPart } from './marks.ts'
import { BESTS, Kind, MERGES, REDUCES, UNLOGGED_MAX, type Bodies, type Mesh } from '../record/index.ts'
import { parseState, stateTextOf, type RunState } from '../record/run-state.ts'
import type { States } from './run-state.ts'
import { AlertLimiter, type AlertOptions } from './alerts.ts'
import { assetBody, isFacts } from './assets/assets.ts'
import { overOf, unknownDimension } from './values/mesh.ts'
import { cutText, jsonBytes, plain } from './values/plain.ts'
import { Refusals, type Cause, type Note } from './values/refusals.ts'
import { Shapes, type Shape } from './values/shapes.ts'
import { nextStep, Steps, take } from './steps.ts'
import { assignable, type Summary } from './summary.ts'
import type { AssetOptions, AssetSource, DefineOptions, LogOptions, Values } from './types.ts'
import { entriesOf, isName, isPlainObject, namesOf, numberOf, stepOf } from './values/values.ts'
import { laterSources } from './capture/sources.ts'
import { TAGS_MAX } from '../artifact/limits.ts'
import type { StopEvent } from '../record/stop.ts'

/** Shapes tried before the names are looked up: training, validation and a few rarer ones. */
const RECENT_MAX = 8
/** Room for the frame of a params record. */
const PARAMS_BYTES_MAX = RECORD_BYTES_MAX - 1024

export class Recorder {
  readonly refusals = new Refusals()
  /** The name in the last `run.artifact()`, for the message of an exit that times out. */
  lastArtifact: string | null = null
  readonly marks = new Marks()
  readonly #journal: JournalWriter
  readonly #shapes: Shapes
  /** Newest first. */
  readonly #recent: Shape[] = []
  readonly #counted = new Steps()
  /** Values that were assigned to `summary`. */
  readonly #assigned = new Map<string, unknown>()
  #last: Shape | null = null
  #busy = false
  #nested: (() => void)[] = []
  #nestedLeft = REENTRANT_MAX
  #ended = false
  #end: Bodies['end'] | null = null
  #alerts: AlertLimiter | null = null
  /** What init() says, until a full disk has room for it. */
  #begin: [Kind, object][] = []
  /** Those that the first record names. Null: provenance is off. */
  #sources: readonly string[] | null = null
  readonly #tags = new Set<string>()
  readonly #unlogged = new Set<string>()
  /** The current one: that of the last log(), or of a resume() since; -1 before the first. */
  #step = -1
  /** The steps before a metric's first one in this process have values too. */
  #isContinued = false
  /** The loaded state, until a call has needed its step or has named its own. */
  #unplaced: { state: RunState; states: States } | null = null
  #omitsSteps = false
  readonly #onLate: () => void
  /** Undefined if it is not known; see RunFacts. */
  readonly #mesh: Mesh | null | undefined

  /** `onLate` is told of each call after the end, when no timer tells of refusals any more. */
  constructor(journal: JournalWriter, onLate: () => void, mesh?: Mesh | null) {
    this.#mesh = mesh
    this.#journal = journal
    this.#onLate = onLate
    this.#shapes = new Shapes(({ id, names }) => { journal.define(id, names, wallMs()) })
  }

  log(values: Values, options?: LogOptions<unknown> | number): void {
    if (this.#busy) return this.#nestLog(values, options)
    this.#busy = true
    this.#logNow(values, options)
    if (this.#nested.length > 0) this.#runNested()
    this.#busy = false
  }

  params(values: Readonly<Record<string, unknown>>): void {
    this.#between('params', values, () => {
      const copy = plain(values, (why) => this.refusals.placeholder('params', why))
      if (typeof copy !== 'object' || copy === null || Array.isArray(copy)) return false
      if (jsonBytes(copy) <= PARAMS_BYTES_MAX) return this.#payload(Kind.params, { params: copy })
      // One by one, so that a single large value does not take the others with it.
      return Object.entries(copy).map(([name, value]) =>
        this.#payload(Kind.params, { params: this.#fitted('params', name, value) })).every(Boolean)
    })
  }

  #fitted(call: string, name: string, value: unknown): Record<string, unknown> {
    const whole = Object.fromEntries([[name, value]])
    if (jsonBytes(whole) <= PARAMS_BYTES_MAX) return whole
    this.refusals.placeholder(call, `'${name.slice(0, 200)}' exceeds the size limit of 1 MB`)
    return Object.fromEntries([[name.slice(0, 1024), '[too large]']])
  }

  #noteTags(tags: readonly string[]): void {
    for (const tag of tags) {
      if (this.#tags.size === TAGS_MAX && !this.#tags.has(tag)) {
        this.refusals.warn(
          `tag '${tag.slice(0, 200)}' and later ones are not stored: a run has at most ${TAGS_MAX} tags`)
      }
      if (this.#tags.size <= TAGS_MAX) this.#tags.add(tag)
    }
  }

  /** `stream`: it was printed there. */
  text(line: string, stream?: 'stdout' | 'stderr'): void {
    const body = (): object => ({ ...cutText(String(line)), ...stream && { stream } })
    this.#between('text', line, () => this.#payload(Kind.text, body()))
  }

  /** Output that was recorded without `capture`, which only the console shows. */
  printed(text: string, stream: 'stdout' | 'stderr'): void {
    const { line, ...cut } = cutText(text)
    this.#between('text', text, () => this.#payload(Kind.text, { printed: line, ...cut, stream }))
  }

  /** The state of a line that has not ended, which only the dashboard shows. */
  openLine(text: string, stream: 'stdout' | 'stderr'): void {
    this.#between('text', text, () => this.#payload(Kind.text, { open: cutText(text).line, stream }))
  }

  asset(dir: string, source: AssetSource, options: AssetOptions = {}): void {
    this.say('asset', (step) => {
      const body = assetBody(dir, source, { step, ...options })
      return options?.step == null ? this.marks.withAssetMark(body) : body
    })
  }

  /** `make` stores bytes, before anything is written: a getter may still log. Null: why is told. */
  say<Body extends object>(what: 'asset' | 'artifact', make: (step: number | null) => Body): Body | null {
    try {
      const body = this.#ended ? null : make(this.#step >= 0 ? this.#step : null)
      this.#between(what, null, () => this.#payload(Kind[what], body!))
      return body
    } catch (error) {
      this.fail(messageOf(error), what)
      return null
    }
  }

  /** A histogram, or a confusion matrix; without a step it gets one as metrics do. */
  counts(type: 'histogram' | 'confusion', name: string, step: number | null, parts: object[]): void {
    this.#between(type, name, () => {
      const spans = this.#counted.someOf([`${type} ${name}`])
      if (step !== null) take(spans, this.marks.namedStep = step)
      this.#settle(step != null)
      this.#step = step ?? nextStep(spans, this.#step)
      const first = step === null ? this.marks.ofMedia(this.#step) : {}
      return parts.every((one, i) =>
        this.#payload(Kind.counts, { name, step: this.#step, [type]: one, ...ofPart(first, i) }))
    })
  }

  html(dir: string, text: string): void {
    this.say('asset', (step) => this.marks.withAssetMark(
      assetBody(dir, Buffer.from(String(text)), { name: 'html', type: 'html', step })))
  }

  /** A warning shows `given`. */
  facts(what: 'other' | 'tags' | 'name', given: unknown, body: () => Bodies['facts']): void {
    this.#between(what, given, () => {
      const copy = plain(body(), (why) => this.refusals.placeholder(what, why)) as Bodies['facts']
      const [other] = Object.entries(copy.others ?? {})
      if (other !== undefined) copy.others = this.#fitted(what, ...other)
      if (isFacts(copy)) this.#noteTags(copy.tags ?? [])
      return isFacts(copy) && jsonBytes(copy) <= PARAMS_BYTES_MAX && this.#payload(Kind.facts, copy)
    })
  }

  alert(title: unknown, options: AlertOptions): void {
    this.#between('alert', title, () => {
      this.#alerts ??= new AlertLimiter((line) => this.refusals.warn(line))
      const body = this.#alerts.admit(title, options, this.#step, monotonicMs())
      return body === null || this.#payload(Kind.facts, { ...body, ...this.marks.ofCurrent(this.#step) })
    })
  }

  event(make: (step: number | null) => StopEvent): void {
    const event = make(this.#step < 0 ? null : this.#step)
    this.#between('shouldStop', null, () => this.#payload(Kind.event, event))
  }

  define(metric: string, options: DefineOptions): void {
    this.#between('define', metric, () => {
      const { best, rate = false, merge = rate ? 'sum' : undefined, stepMetric } = options
      const over = options.over === undefined ? undefined : overOf(options.over)
      const { reduce = rate ? 'sum' : over && 'mean' } = options
      const isKnown = (reduce === undefined || REDUCES.includes(reduce!))
        && (best === undefined || BESTS.includes(best)) && (merge === undefined || MERGES.includes(merge))
        && (stepMetric === undefined || isName(stepMetric)) && typeof rate === 'boolean'
      const isEmpty = (reduce ?? best ?? merge ?? stepMetric) === undefined
      if (!isName(metric) || !isKnown || over === null || isEmpty) return false
      const unknown = over && this.#mesh !== undefined ? unknownDimension(metric, over, this.#mesh) : null
      if (unknown !== null) {
        this.refusals.warn(unknown)
        return true
      }
      if (best !== undefined) this.#shapes.defineBest(metric, best)
      return this.#payload(Kind.define, {
        metric, ...reduce && { reduce }, ...best && { best }, ...over && { over }, ...merge && { merge },
        ...stepMetric && { stepMetric }, ...rate && { rate },
      })
    })
  }

  /** Calls without a step go on after the stored ones. */
  startAt(step = -1): void {
    this.#step = Math.min(step, Number.MAX_SAFE_INTEGER)
    this.#isContinued = step >= 0
  }

  resume(options: { step: number; metrics?: string | readonly string[] }): void {
    this.#between('resume', options, () => {
      const step = stepOf(options.step)
      const metrics = options.metrics === undefined ? undefined : [options.metrics].flat()
      if (step < 0 || metrics?.some((glob) => typeof glob !== 'string') === true) return false
      this.#step = step
      this.marks.forget()
      this.#unplaced = null
      this.#shapes.steps.rewind(step, metrics)
      this.#shapes.bests.rewindAfter(step, metrics)
      this.#counted.rewind(step, metrics?.flatMap((glob) => [`histogram ${glob}`, `confusion ${glob}`]))
      return this.#payload(Kind.resume, { step, ...metrics && { metrics }, rule: 2 })
    })
  }

  get hasValues(): boolean {
    return !this.#shapes.steps.isEmpty || !this.#counted.isEmpty || this.#assigned.size > 0
  }

  /** After the end, the state has only its time. */
  checkpoint(states: States): string {
    if (!states.hasPeers || this.#unplaced?.state.step != null) this.#place()
    const all = [this.#shapes.steps, this.#counted]
    const step = all.reduce((free, steps) => Math.max(free, steps.firstFree(this.#step)), 0)
    const hasLogged = all.some((steps) => !steps.isEmpty)
    const state = states.next(step, hasLogged, this.#omitsSteps, this.#unplaced?.state ?? null)
    this.#shapes.bests.lastState = states.last
    if (!this.#ended) this.#between('stateDict', null, () => this.#payload(Kind.checkpoint, { state }))
    return state
  }

  load(given: unknown, states: States): void {
    this.#between('loadStateDict', given, () => {
      const text = stateTextOf(given)
      const state = parseState(text)
      if (state === null) return false
      if (states.isOwn(state)) {
        this.#shapes.bests.rewindTo(state)
        this.continueFrom(state, states)
        this.marks.marksMedia = true
      }
      return this.#payload(Kind.resume, { state: text, awaits: 'value', followsLineage: true })
    })
  }

  /** A step that only the ledger knows is looked up when a call needs it, because that takes a process. */
  continueFrom(state: RunState, states: States): void {
    const start = states.resolve(state)
    this.#unplaced = { state: start, states }
    this.marks.forget()
    if (this.#omitsSteps || !states.needsLedger(start)) this.#place()
    else if (start.step !== null) this.#continueAt(start.step)
  }

  #place(): void {
    if (this.#unplaced === null) return
    this.#continueAt(this.#unplaced.states.stepOf(this.#unplaced.state, this.#step))
    this.#unplaced = null
  }

  #continueAt(step: number): void {
    this.#step = step
    this.#isContinued = true
    for (const steps of [this.#shapes.steps, this.#counted]) steps.rewind(this.#step)
  }

  /** Before a call that has no step, or one that has. */
  #settle(hasStep: boolean): void {
    this.#omitsSteps ||= !hasStep
    if (hasStep) this.#unplaced = null
    else this.#place()
  }

  /** An asset that cannot be kept, and why. */
  fail(why: string, what: 'asset' | 'artifact' = 'asset'): void {
    this.refusals.fail(what, why)
    if (this.#ended) return this.#onLate()
    const unlogged = why.slice(0, 1000)
    if (this.#unlogged.has(unlogged) || this.#unlogged.size >= UNLOGGED_MAX) return
    this.#unlogged.add(unlogged)
    this.#between(what, null, () => this.#payload(Kind.facts, { unlogged }))
  }

  /** A call with arguments that it does not have, or without one that it needs. */
  misuse(...what: Parameters<Refusals['misuse']>): void {
    this.refusals.misuse(...what)
    if (this.#ended) this.#onLate()
  }

  /** Who this is: the first records, unless the disk is full. */
  open(body: Bodies['open'], facts: Bodies['facts']): void {
    this.#begin = [[Kind.open, body]]
    this.#sources = body.runtime?.sources ?? null
    if (Object.keys(facts).length > 0) this.#begin.push([Kind.facts, facts])
    this.report()
  }

  get summary(): Summary {
    const best = Object.fromEntries(this.#shapes.bests.values)
    const values = { ...Object.fromEntries(this.#assigned), best }
    return assignable(values, (key, value) => this.#assign(key, value))
  }

  #assign(key: string, value: unknown): void {
    this.#between('run.summary', key, () => {
      const summary = plain({ [key]: value }, (why) => this.refusals.placeholder('run.summary', why))
      if (!isName(key) || jsonBytes(summary) > PARAMS_BYTES_MAX) return false
      this.#assigned.set(key, value)
      return this.#payload(Kind.facts, { summary })
    })
  }

  /** Writes what was not written yet of who we are, and the counted refusals; called by the timer. */
  report(): void {
    while (this.#begin.length > 0 && this.#journal.payload(...this.#begin[0]!, wallMs())) this.#begin.shift()
    const report = this.refusals.report()
    if (report !== null && this.#payload(Kind.refused, report)) this.refusals.written()
  }

  /**
   * Writes what is still to be written and the last record; later calls are counted as refused.
   * Also right in the middle of a log() call, when user code within it left the process.
   */
  end(exit: number | null, error: { type: string; message: string } | null, signal?: string): void {
    if (this.#ended) return
    this.#busy = true
    this.#runNested()
    this.#journal.tick(wallMs(), true)
    for (const sources of this.#sources === null ? [] : laterSources(this.#sources)) {
      this.#begin.push([Kind.facts, { sources }])
    }
    this.report()
    const dropped = this.#alerts?.takeDropped()
    if (dropped) this.#payload(Kind.facts, dropped)
    this.#ended = true
    const { logged } = this.#journal
    this.#end = { exit, ...error && { error }, ...signal && { signal }, logged, refused: this.refusals.total }
    this.#payload(Kind.end, this.#end)
    this.#busy = false
  }

  /** Replaces the exit status that `end` has written. */
  correctEnd(exit: number, error: { type: string; message: string } | null): void {
    this.#payload(Kind.end, { ...this.#end, exit, ...error && { error } })
  }

  get busy(): boolean {
    return this.#busy
  }

  #logNow(values: Values, options: LogOptions<unknown> | number | undefined): void {
    try {
      if (this.#ended) return this.#refuseLate(values)
      // Locals, not fields: a field that holds a double is a write to the heap.
      let given: unknown
      let weight = NaN
      if (typeof options === 'object' && options !== null) {
        given = options.step
        if (options.weight !== undefined && options.weight !== null) weight = this.#weightOf(options.weight)
        for (const name in options) {
          if (name !== 'step' && name !== 'weight') this.#ignore(name, options[name as 'step'])
        }
      } else if (typeof options === 'number' || typeof options === 'bigint') {
        given = options
      } else if (options !== undefined && options !== null) {
        this.#ignore('argument 2', options)
      }
      let step = -1
      if (given !== undefined && given !== null) {
        step = stepOf(given)
        if (step < 0) return this.#refuseAll('step', values, given)
        this.#step = this.marks.namedStep = step
      }
      const last = this.#last
      if (last !== null && typeof values === 'object') {
        const guess = last.next ?? last
        if (this.#tryShape(guess, values, step, weight)) {
          this.#last = guess
          return
        }
        for (const shape of this.#recent) {
          if (shape !== guess && this.#tryShape(shape, values, step, weight)) return this.#follow(shape)
        }
      }
      this.#logSlowly(values, step, weight)
    } catch {
      // Only code of the values runs unguarded in there: getters, traps of a proxy.
      this.refusals.add('threw', '', 1, values)
      this.#journal.countRefused(1)
    }
  }

  #ignore(name: string, value: unknown): void {
    this.misuse('log', 'values, { step, weight }', [[name, value]])
  }

  #weightOf(given: unknown): number {
    const weight = typeof given === 'bigint' ? Number(given) : given
    if (typeof weight === 'number' && weight >= 0 && weight < Infinity) return Math.abs(weight)
    this.refusals.note('weight', given)
    return 1
  }

  /**
   * Writes `values` if their names are this shape's, in its order, and all are numbers or booleans; else
   * nothing has happened. For-in and the comparison of interned names cost less than any lookup. A weight of
   * NaN is none, and so is a step of -1.
   */
  #tryShape(shape: Shape, values: Values, step: number, weight: number): boolean {
    if (shape.id < 0) return this.#trySplitShape(shape, values, step, weight)
    const names = shape.names
    const count = names.length
    const journal = this.#journal
    const isMarked = step < 0
    const at = journal.begin(count, !Number.isNaN(weight), isMarked)
    if (at < 0) return false
    const f64 = journal.f64
    let i = 0
    for (const name in values) {
      if (i >= count || name !== names[i]) return false
      const value: unknown = values[name]
      if (typeof value === 'number') f64[at + i] = value
      else if (typeof value === 'boolean') f64[at + i] = value ? 1 : 0
      else return false
      i++
    }
    if (i !== count) return false
    if (step >= 0) take(shape.spans, step)
    else step = this.#step = nextStep(shape.spans, this.#step)
    if (shape.best !== null) this.#shapes.takeBests(shape, f64, at, step)
    journal.commit(shape.id, count, step, weight, wallMs(), isMarked ? this.marks.ofValues(step) : 0)
    return true
  }

  /** As `#tryShape`, for a shape of several layouts. */
  #trySplitShape(shape: Shape, values: Values, step: number, weight: number): boolean {
    const { names } = shape
    const numbers: number[] = []
    let i = 0
    for (const name in values) {
      if (name !== names[i]) return false
      const value: unknown = values[name]
      if (typeof value !== 'number' && typeof value !== 'boolean') return false
      i = numbers.push(Number(value))
    }
    if (i === names.length) this.#commitAll(shape, numbers, step, weight)
    return i === names.length
  }

  /** After a wrong guess: remembers what this shape came after, so that alternating shapes are guessed. */
  #follow(shape: Shape): void {
    if (this.#last !== null) this.#last.next = shape
    this.#last = shape
    const at = this.#recent.indexOf(shape)
    if (at > 0) this.#recent.splice(at, 1)
    if (at !== 0) this.#recent.unshift(shape)
    if (this.#recent.length > RECENT_MAX) this.#recent.pop()
  }

  /** Any call: value by value, each with its own refusal; then by shape, in as many records as it takes. */
  #logSlowly(values: Values, step: number, weight: number): void {
    if (typeof values !== 'object' || values === null || Array.isArray(values)) {
      return this.#refuseAll('values', values, values)
    }
    const names: string[] = []
    const numbers: number[] = []
    const entries = entriesOf(values)
    for (const [name, value] of entries) {
      const number = value === undefined ? undefined : this.#numberOf(name, value)
      if (number === undefined) continue
      names.push(name)
      numbers.push(number)
    }
    const isNoGroup = entries.length === 0 && !isPlainObject(values) && !(values instanceof Map)
    if (isNoGroup) return this.#refuseAll('values', values, values)
    if (names.length === 0) return
    const shape = this.#shapes.of(names)
    this.#commitAll(shape, numbers, step, weight)
    if (shape.isKept) this.#follow(shape)
  }

  #commitAll(shape: Shape, numbers: number[], step: number, weight: number): void {
    const journal = this.#journal
    this.#settle(step >= 0)
    const now = wallMs()
    const isMarked = step < 0
    const fresh = step < 0 && this.#isContinued ? shape.spans.filter(({ first, last }) => last < first) : []
    if (step >= 0) take(shape.spans, step)
    else step = this.#step = nextStep(shape.spans, this.#step)
    for (const span of fresh) span.first = 0
    if (shape.best !== null) this.#shapes.takeBests(shape, numbers, 0, step)
    const mark = isMarked ? this.marks.ofValues(step) : 0
    let from = 0
    for (const { id, names } of shape.layouts) {
      const count = names.length
      const at = journal.begin(count, !Number.isNaN(weight), isMarked)
      if (at >= 0) {
        const { f64 } = journal
        for (let i = 0; i < count; i++) f64[at + i] = numbers[from + i]!
        journal.commit(id, count, step, weight, now, mark)
      } else {
        journal.drop(id, count)
      }
      from += count
    }
  }

  /** The number of one metric, or undefined after it was refused. */
  #numberOf(name: string, value: unknown): number | undefined {
    const number = numberOf(value)
    if (typeof number === 'string') return this.#refuse(number, name, value)
    if (!isName(name)) return this.#refuse('name', name, value)
    if (!this.#shapes.admit(name)) return this.#refuse('names', name, value)
    return number
  }

  #refuse(cause: Cause, name: string, value: unknown): undefined {
    this.refusals.add(cause, name, 1, value)
    this.#journal.countRefused(1)
  }

  /** All values of a call, each under its name as far as there are names. */
  #refuseAll(cause: Cause, values: unknown, shown: unknown): void {
    for (const name of namesOf(values)) {
      this.refusals.add(cause, name, 1, shown)
      if (!this.#ended) this.#journal.countRefused(1)
    }
  }

  #refuseLate(values: unknown): void {
    this.#refuseAll('ended', values, values)
    this.#onLate()
  }

  /** A payload from user code: never within a record of log(), never an exception. */
  #between(what: Exclude<Note, 'weight' | 'full'>, value: unknown, write: () => boolean): void {
    const run = (): void => {
      try {
        if (this.#ended) this.#refuseLate(value)
        else if (!write()) this.refusals.note(what, value)
      } catch {
        this.refusals.note(what, value)
      }
    }
    if (this.#busy) return this.#nest(run, value)
    this.#busy = true
    run()
    this.#runNested()
    this.#busy = false
  }

  #payload(kind: Kind, body: object): boolean {
    if (this.#journal.payload(kind, body, wallMs())) return true
    this.refusals.note('full', Buffer.byteLength(JSON.stringify(body)))
    return false
  }

  /** Apart from log(): a closure there would cost an allocation in every call. */
  #nestLog(values: Values, options: LogOptions<unknown> | number | undefined): void {
    this.#nest(() => this.#logNow(values, options), values)
  }

  /** Bounded, since a getter that logs an object with itself would go on for ever. */
  #nest(call: () => void, value: unknown): void {
    if (this.#nestedLeft-- > 0) this.#nested.push(call)
    else this.#refuseAll('nested', value, value)
  }

  #runNested(): void {
    for (let i = 0; i < this.#nested.length; i++) this.#nested[i]!()
    this.#nested = []
    this.#nestedLeft = REENTRANT_MAX
  }
}
