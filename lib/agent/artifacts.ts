/**
 * Agent, artifacts: has the files of versions stored that ranks of this node log, and tells the head.
 *
 * In: records of workers on their way. Out: what the own instance of this agent says (system.ts): for each
 * such record the list of its files in the store, or what is wrong.
 * Hashing is done here and not in trainers, which must not wait; and by a process of low priority
 * (artifact/storer.ts), since this one must not wait either.
 * Invariants: the end of a worker comes after all that it logged, as long as files are being read; what is
 * left after that is found in the ledger by the head (aggregator/artifacts/versions.ts), so nothing is kept
 * here.
 */
import type { Storer } from '../artifact/storer.ts'
import { ARTIFACT_SILENCE_MS } from '../artifact/limits.ts'
import type { FileSender } from './files/file-sender.ts'
import { ARTIFACT_LATER_MS, EXITED_CHILDREN_MS } from './limits.ts'
import { isContent, saidOf, versionKeyOf, type ArtifactPart, type ArtifactSaid } from '../record/artifact.ts'
import { contentOfAsset, type InstanceId } from '../record/index.ts'
import type { Welcome } from '../wire/index.ts'
import type { Feed } from './feed.ts'
import type { Notes } from './notes.ts'

export interface ArtifactOptions {
  /** Parent of the run directories. */
  dir: string
  node: string
  notes: Notes
  /** Null: nothing can be started here. */
  storer: Storer | null
  fileSender: FileSender
}

export class Artifacts {
  readonly #options: ArtifactOptions
  /** Records that were seen, `instance seq`; and URIs that were read, by however many ranks. */
  readonly #seen = new Set<string>()
  /** Of each instance: what is not stored yet, or not told yet. */
  readonly #open = new Map<InstanceId, number>()
  #parts: ArtifactPart[] = []
  #releasedAt = Infinity
  /** Whose parts were told, and may not have been heard yet. */
  #told: InstanceId[] = []

  constructor(options: ArtifactOptions) {
    this.#options = options
  }

  /** A worker of this node, with its journal. */
  found(feed: Feed): void {
    if (feed.origin.role !== 'worker' || feed.isForeign || this.#options.storer === null) return
    feed.onArtifact = (seq, time, said) => this.#take(feed, seq, time, said)
    feed.onAsset = (asset) => {
      const content = contentOfAsset(asset)
      if (isContent(content))
        this.#options.fileSender.add(feed, { ...content, name: asset.name, isList: false })
    }
  }

  /** Continues the work of a killed agent, whose acknowledged records are no longer in the journals. */
  welcomed(welcome: Welcome, feeds: ReadonlyMap<InstanceId, Feed>): void {
    for (const { instance, seq, time, call } of welcome.unstored ?? []) {
      const said = saidOf(JSON.parse(call) as Record<string, unknown>)
      if (said !== null) feeds.get(instance)?.onArtifact?.(seq, time, said)
    }
    this.#options.fileSender.onWelcome(welcome)
  }

  get isStoring(): boolean {
    return this.#open.size > 0
  }

  /**
   * What is to be told now. Child processes are announced one after another, so the parts of a live parent
   * wait for those that have exited, whose calls were earlier.
   */
  tick(feeds: readonly Feed[], now: number): ArtifactPart[] {
    const isHeld = ({ of }: ArtifactPart): boolean =>
      feeds.some(({ origin, dead }) => dead && origin.shared === true && origin.parent === of)
      && feeds.some(({ instance, dead, departure }) => instance === of && !dead && departure === null)
    const held = new Set(now - this.#releasedAt < EXITED_CHILDREN_MS ? this.#parts.filter(isHeld) : [])
    if (held.size === 0) this.#releasedAt = now
    const parts = this.#parts.filter((part) => !held.has(part))
    this.#parts = [...held]
    for (const { of } of parts) this.#told.push(of)
    return parts
  }

  /** Lets go who waited for what the head has by now. `isHeard`: it has all that was told. */
  settle(feeds: ReadonlyMap<InstanceId, Feed>, isHeard: boolean, now: number): void {
    if (isHeard) for (const of of this.#told.splice(0)) this.#count(of, -1)
    for (const feed of feeds.values()) if (feed.onArtifact !== null) feed.hold(this.isAwaited(feed, now))
  }

  /** Whether the end of this worker is to wait; not for a disk that does not answer. */
  isAwaited({ instance }: Feed, now: number): boolean {
    return this.#open.has(instance) && now - this.progressAt < ARTIFACT_SILENCE_MS
  }

  /** When something was last read, ms. */
  get progressAt(): number {
    return this.#options.storer?.signAt ?? -Infinity
  }

  #take(feed: Feed, seq: number, at: number, said: ArtifactSaid): void {
    const { instance, origin } = feed
    const read = said.isRead && said.uri
    const record = read ?? `${instance} ${seq}`
    if (this.#seen.has(record)) return
    this.#seen.add(record)
    this.#count(instance, 1)
    // It waits at its end for what it has said, and this is a part of that.
    feed.hold(true)
    const { dir, storer } = this.#options
    void storer!.store({ parent: dir, said, rank: origin.rank, at }).then((stored) => {
      const { node: host, notes, fileSender } = this.#options
      const version = { name: said.name, call: versionKeyOf(said), at }
      if ('list' in stored && !read) fileSender.add(feed, { ...stored.list, ...version, isList: true })
      const why = 'error' in stored ? stored.error : stored.unlisted
      if (why) notes.once(`artifact ${said.name} was not ${said.uri ? 'listed' : 'stored'}: ${why}`)
      const part = { of: instance, seq, host, read, snapshot: said.snapshot }
      if (!('later' in stored)) return this.#parts.push({ ...part, ...stored })
      // An end does not wait for a disk to get free; the head, or `sync`, tries it once more after that.
      this.#count(instance, -1)
      return setTimeout(() => {
        this.#seen.delete(record)
        this.#take(feed, seq, at, said)
      }, ARTIFACT_LATER_MS).unref()
    })
  }

  #count(instance: InstanceId, by: number): void {
    const left = (this.#open.get(instance) ?? 0) + by
    if (left > 0) this.#open.set(instance, left)
    else this.#open.delete(instance)
  }
}
