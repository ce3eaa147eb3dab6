/** Gets the numbers of a run's versions from its bucket. The ledger gets only numbered versions. */
import { digestReference, LATEST } from '../artifact/core-names.ts'
import { lookupOf, type Entry } from '../artifact/remote/core-index.ts'
import { offersOf, reserveVersions } from '../artifact/remote/push.ts'
import { Uploader } from '../artifact/remote/uploader.ts'
import { ARTIFACTS_FOLDER } from '../base/bucket-dir.ts'
import { monotonicMs, sleep } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { CommittedVersion } from '../record/artifact.ts'
import type { ArtifactsStatus } from '../record/run-status.ts'
import { isTransient } from '../s3/core-error.ts'
import { KEY_POLL_MS, NUMBER_MS } from './limits.ts'
import { fetchRegistry, numberVersions, withRegistry } from './registry.ts'
import { Reservations } from './reservations.ts'
import type { RunStore } from './store.ts'

interface Waiting {
  version: CommittedVersion & { digest: string }
  job: number
  /** A complete version of this job, as it was at its commit. */
  offer: Entry | undefined
  since: number
  done: (numbered: CommittedVersion) => void
}

export class Numbers {
  /** Why the last request failed; otherwise null. */
  fault: string | null = null
  /** Waiting does not remove that fault, as with rejected credentials. */
  isRejected = false
  readonly reservations: Reservations
  readonly #store: RunStore
  #waiting: Waiting[] = []
  readonly #refreshes = new Map<string, { at: number; isDone: boolean }>()

  constructor(store: RunStore, owner: string) {
    this.reservations = new Reservations(store, owner)
    this.#store = store
  }

  get isBusy(): boolean {
    return this.#waiting.length > 0
  }

  /** Those for which `wait()` returns a digest reference. */
  overdue(isOver: boolean): NonNullable<ArtifactsStatus['unnumbered']> {
    const late = this.#waiting.filter(({ since }) => isOver || monotonicMs() - since >= NUMBER_MS)
    return late.map(({ version: { name, step, call, repeat, at, digest } }) => ({
      name,
      step,
      call,
      repeat,
      at,
      reference: digestReference(name, digest),
    }))
  }

  /** The digest reference for a call. Null until it is overdue, and undefined if it waits for no number. */
  referenceOf(call: string, isOver: boolean): string | null | undefined {
    const { version, since = 0 } = this.#waiting.find((one) => one.version.calls?.includes(call)) ?? {}
    const isLate = isOver || monotonicMs() - since >= NUMBER_MS
    return version && (isLate ? digestReference(version.name, version.digest) : null)
  }

  /** Whether the newest version of a name is known by now, so that the same files do not make another. */
  isCurrent(name: string, project: string): boolean {
    const known = this.#refreshes.get(name)
    const age = monotonicMs() - (known?.at ?? -Infinity)
    if (known !== undefined && (!known.isDone || age < 2 * KEY_POLL_MS))
      return known.isDone || age >= KEY_POLL_MS
    const refresh = { at: monotonicMs(), isDone: false }
    this.#refreshes.set(name, refresh)
    void fetchRegistry(this.#store, (index) => [lookupOf(index).find(project, name, LATEST) ?? []].flat())
      .catch(() => {})
      .finally(() => (refresh.isDone = true))
    return false
  }

  add(version: Waiting['version'], job: number, done: Waiting['done']): void {
    const refresh = this.#refreshes.get(version.name)
    const since = monotonicMs() - (refresh?.isDone === false ? KEY_POLL_MS : 0)
    const offer = job >= 0 && version.missing.length === 0 ? this.#offerOf(version) : undefined
    if (this.#waiting.push({ version, job, offer, since, done }) === 1) void this.#work()
  }

  close(): void {
    this.#waiting = []
  }

  #offerOf({ name, digest }: Waiting['version']): Entry | undefined {
    return withRegistry(this.#store.parent, (registry) =>
      offersOf(registry, [registry.find(digestReference(name, digest)) ?? []].flat()),
    )[0]
  }

  /**
   * Gives the index what a version has lost since its commit. A call may have reused a version that gc has
   * removed. A later call may have taken its aliases, which it needs if that one is never uploaded.
   */
  async #restore({ version, job, offer }: Waiting): Promise<void> {
    const [store, now] = [this.#store, offer && this.#offerOf(version)]
    if (!offer || (now && offer.aliases.every(([alias]) => new Map(now.aliases).has(alias)))) return
    const uploader = new Uploader(store.below(ARTIFACTS_FOLDER), store.parent)
    const { owner } = this.reservations
    const index = await store.guard(reserveVersions(uploader, [{ ...offer, owner, job }], true))
    withRegistry(store.parent, (registry) => registry.mirror(index))
    if (!now) this.reservations.upload(version.digest)
  }

  async #work(): Promise<void> {
    while (this.isBusy) {
      try {
        const asked = this.#waiting.map(({ version, job }) => ({
          ...version,
          job,
          owner: this.reservations.owner,
          isShared: version.isReused,
        }))
        const ids = await numberVersions(this.#store, asked)
        for (const one of this.#waiting.slice(0, asked.length)) await this.#restore(one)
        for (const { version, done } of this.#waiting.splice(0, asked.length)) {
          // It is unknown if more shards have replaced its manifest.
          const id = ids.get(version.digest)
          if (id !== undefined) done({ ...version, version: Number(id.split(':')[1]) })
        }
        this.fault = null
        this.isRejected = false
      } catch (error) {
        this.fault = messageOf(error)
        this.isRejected = !isTransient(error)
        await sleep(KEY_POLL_MS, true)
      }
    }
  }
}
