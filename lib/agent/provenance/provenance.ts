/**
 * Agent, provenance: what made the ranks of this node, found once and told in a few records.
 *
 * In: workers as they are found, with what their first record says (`runtime`); the run directory from
 * WELCOME. Out: what the own instance of this agent says (system.ts); patches in the run directory.
 * It is done here and not in trainers, since there is one of us per node: ranks that share a directory, or a
 * search path, cost one look, and no trainer starts a process. From a trainer comes only what it alone knows.
 * Invariants: nothing here is waited for, but that the END of a worker comes after it for a short while, so
 * that a short run has it, too; a program that began long ago is not looked at: its files may be others now.
 */
import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { wallMs } from '../../base/clock.ts'
import { replaceFile } from '../../base/temporary.ts'
import { messageOf } from '../../base/errors.ts'
import { PROVENANCE_END_MS, PROVENANCE_FRESH_MS } from '../limits.ts'
import type { Bodies, InstanceId, Origin } from '../../record/index.ts'
import type { MadeBy, Runtime } from '../../record/provenance.ts'
import type { Welcome } from '../../wire/index.ts'
import type { LineState } from '../uplink/core-line.ts'
import type { Feed } from '../feed.ts'
import type { Notes } from '../notes.ts'
import { factsOf, NO_CHANGES } from './core-patch.ts'
import {
  changesOf, commandOf, commitOf, gpusOf, nodePackages, pythonPackages, systemOf,
} from './provenance-source.ts'
import { homeOf, withSources } from './sources.ts'

export interface ProvenanceOptions {
  /** The setting. */
  isOn: boolean
  notes: Notes
  /** Whether the pid of a worker means something here. */
  isOurs: (origin: Origin) => boolean
  stateOf: (instance: InstanceId) => LineState | 'gone'
}

interface Found {
  facts: MadeBy
  patch?: Buffer | null
}

const REMEMBERED_MAX = 256
/** Of all runs of this agent, oldest first: a later trial of a process runs the code that it began with. */
const remembered: { what: string; at: number; answer: Promise<unknown> }[] = []

/** The first answer since a process started, or else a new one. */
function firstSince<T>(since: number, what: string, find: () => Promise<T>): Promise<T> {
  const known = remembered.find((one) => one.what === what && one.at >= since)
  if (known !== undefined) return known.answer as Promise<T>
  const answer = find()
  if (remembered.push({ what, at: wallMs(), answer }) > REMEMBERED_MAX) remembered.shift()
  return answer
}

export class Provenance {
  readonly #options: ProvenanceOptions
  /** By what was asked: the answer, for whoever asks the same soon; a rank may come back with other files. */
  readonly #asked = new Map<string, { at: number; answer: Promise<Found | null> }>()
  /** With the instances that it is true of. */
  readonly #all = new Map<Found, InstanceId[]>()
  /** … and that are not told of yet. */
  #fresh = new Map<Found, InstanceId[]>()
  #runDir = ''
  /** The ledger that has what was told. */
  #ledger: string | null = null
  /** Answers that an end waits for, since the last of them was asked for. */
  #pending = 0
  #since = -Infinity
  /** Of the last tick. */
  #now = -Infinity
  /** Since when there is a head to tell; null: there was none yet. */
  #openAt: number | null = null

  constructor(options: ProvenanceOptions) {
    this.#options = options
  }

  /** A worker of this node, with its journal. */
  found(feed: Feed, now: number): void {
    const { origin } = feed
    const isFresh = wallMs() - origin.startedAt < PROVENANCE_FRESH_MS
    if (!this.#options.isOn || origin.role !== 'worker' || origin.shared === true || !isFresh) return
    feed.onRuntime = (runtime) => {
      feed.onRuntime = null
      this.#look(feed, runtime, now)
    }
    // Its first record, before there is a head to send it to: the tree is to be seen as it was.
    feed.unit(1, now)
    feed.rewind()
  }

  /** After the loss of a head the next one begins another ledger. */
  welcomed({ dir, ledger }: Welcome): void {
    this.#runDir = dir
    if (ledger !== this.#ledger) this.#fresh = new Map(this.#all)
    this.#ledger = ledger
  }

  /** What is to be told; null: nothing new, or not all is known yet, here or of us at the head. */
  tick(now: number): Bodies['facts'] | null {
    this.#now = now
    if (this.#ledger !== null) this.#openAt ??= now
    // An end that waits is to come after what is known by half of its time.
    const isEarly = this.#pending > 0 && now - this.#since < PROVENANCE_END_MS / 2
    if (this.#fresh.size === 0 || this.#ledger === null || isEarly) return null
    const states = [...this.#fresh.values()].flat().map((instance) => this.#options.stateOf(instance))
    if (states.some((state) => state === 'new' || state === 'greeted')) return null
    const provenance = [...this.#fresh].map(([found, of]) => ({ of, facts: this.#kept(found) }))
    this.#fresh = new Map()
    this.#forgetGone()
    return { provenance }
  }

  /** A pool's processes come and go for as long as the job runs, and a next ledger will not know them. */
  #forgetGone(): void {
    for (const [found, instances] of this.#all) {
      const left = instances.filter((instance) => this.#options.stateOf(instance) !== 'gone')
      if (left.length === 0) this.#all.delete(found)
      else this.#all.set(found, left)
    }
    for (const [what, { at }] of this.#asked) {
      if (wallMs() - at >= PROVENANCE_FRESH_MS) this.#asked.delete(what)
    }
  }

  /** Whether the end of a worker is to wait. `isHeard`: the head has what was told. */
  isAwaited(now: number, isHeard: boolean): boolean {
    // A head that took long to come has not been told yet of what has been known for long.
    const since = Math.max(this.#since, this.#openAt ?? now)
    return now - since < PROVENANCE_END_MS && (this.#pending > 0 || this.#fresh.size > 0 || !isHeard)
  }

  #look(feed: Feed, runtime: Runtime, now: number): void {
    const [{ origin, instance }, { directory, path, python, node, variables }] = [feed, runtime]
    this.#since = this.#now = now
    const facts: MadeBy = {
      ...directory && { directory }, ...python && { python }, ...node && { node }, ...systemOf(),
      ...variables && { variables },
    }
    this.#ask(instance, JSON.stringify(facts), async () => ({ facts }))
    if (this.#options.isOurs(origin)) {
      const find = async (): Promise<Found | null> => plain(await commandOf(origin.pid))
      this.#tell(instance, firstSince(0, `command ${origin.pid} ${origin.procStart}`, find))
    }
    this.#lookAtCode(feed, runtime)
    if (path !== undefined) {
      this.#ask(instance, `path ${path.join('\n')}`, async () => plain(await pythonPackages(path)))
    } else if (node !== undefined && directory !== undefined) {
      this.#ask(instance, `modules ${directory}`, async () => plain(await nodePackages(directory)))
    }
    // Its driver may have to be loaded, which takes seconds.
    this.#ask(instance, 'gpus', async () => plain(await gpusOf()), false)
  }

  #lookAtCode(feed: Feed, runtime: Runtime): void {
    const { directory, script, sources = [], loadedAt: since = runtime.since } = runtime
    const place = script ?? directory
    if (place === undefined) return
    const say = (line: string): void => this.#options.notes.once(line)
    const once = <T>(what: string, find: () => Promise<T>): Promise<T> =>
      firstSince(since ?? feed.origin.startedAt, `${place}\n${what}`, find)
    const home = once('home', async () => script === undefined ? place : homeOf(script))
    this.#tell(feed.instance, once('commit', async () => plain(await commitOf(await home, say, since))))
    let changes = once('changes', async () => await changesOf(await home, since) ?? NO_CHANGES)
    const known = new Set<string>()
    const add = (fresh: readonly string[]): void => {
      for (const path of fresh) known.add(path)
      const [before, what] = [changes, createHash('sha256').update([...known].join('\n')).digest('hex')]
      const after = changes = once(what, async () => withSources(await before, await home, fresh, runtime))
      this.#tell(feed.instance, once(`facts ${what}`, async () => factsOf(await after)))
    }
    add(sources)
    feed.onSources = (later) => {
      const fresh = later.map(String).filter((path) => !known.has(path))
      if (fresh.length === 0) return
      this.#since = this.#now
      add(fresh)
    }
  }

  #ask(of: InstanceId, what: string, find: () => Promise<Found | null>, isAwaited = true): void {
    const known = this.#asked.get(what)
    const isFresh = known !== undefined && wallMs() - known.at < PROVENANCE_FRESH_MS
    const asked = isFresh ? known : { at: wallMs(), answer: find() }
    this.#asked.set(what, asked)
    this.#tell(of, asked.answer, isAwaited)
  }

  #tell(of: InstanceId, answer: Promise<Found | null>, isAwaited = true): void {
    if (isAwaited) this.#pending++
    void answer.catch((error: unknown) => {
      this.#options.notes.once(`the run's provenance is incomplete: ${messageOf(error)}`)
      return null
    }).then((found) => {
      if (isAwaited) this.#pending--
      if (found === null) return
      for (const told of [this.#all, this.#fresh]) told.set(found, [...told.get(found) ?? [], of])
    })
  }

  /** The facts, with the name of the patch, which has its digest: equal ones are one file. */
  #kept({ facts, patch }: Found): MadeBy {
    if (!patch) return facts
    const name = `changes-${createHash('sha256').update(patch).digest('hex').slice(0, 12)}.patch`
    const path = join(this.#runDir, name)
    try {
      // A node that does not see the run directory tells by the name that its files are others.
      if (existsSync(this.#runDir) && !existsSync(path)) replaceFile(path, patch)
    } catch (error) {
      this.#options.notes.once(`cannot store the run's git patch: ${messageOf(error)}`)
    }
    return { ...facts, patch: name }
  }
}

const plain = (facts: MadeBy | null): Found | null => facts === null ? null : { facts }
