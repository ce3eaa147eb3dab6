/**
 * Keeps a run's part of the artifact index current: its unfinished uploads, inputs, scores and
 * abandoned versions.
 *
 * The ranks of a job wait for its own uploads when they resolve an alias. So an upload that no machine of the
 * job can finish must be marked as lost first, or ranks could disagree on whether it counts.
 */
import { digestIn } from '../artifact/core-names.ts'
import { isThere } from '../artifact/index.ts'
import { ARTIFACT_LEASE_MS, ASSET_SEND_MS } from '../artifact/limits.ts'
import { hexOf, idOf, idsOf, type RemoteIndex, type Reservation } from '../artifact/remote/core-index.ts'
import { completeVersion, pushAbandoned, pushMetrics } from '../artifact/remote/push.ts'
import { contentsOf } from '../artifact/remote/read.ts'
import { Uploader } from '../artifact/remote/uploader.ts'
import { ARTIFACTS_FOLDER } from '../base/bucket-dir.ts'
import { monotonicMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import type { Notice } from '../journal/notices.ts'
import { mapParallel } from '../s3/parallel.ts'
import { KEY_POLL_MS, REQUESTS_AT_ONCE } from './limits.ts'
import { indexOf, withRegistry } from './registry.ts'
import { isLasting, type RunStore } from './store.ts'

/** What the index should reflect. */
export interface RunFacts {
  run: string
  /** How many jobs the run had before this one. */
  job: number
  /** Set for `sync`. If the last job was interrupted, none of its machines is still uploading. */
  sync: 'interrupted' | 'ended' | null
  /** The versions that it has read. */
  used: readonly string[]
  /** Whether the run's outbox will upload this version. */
  isQueued: (digest: string) => boolean
  /** Whether this job has stopped uploading its own `name:3`, as after the loss of a node. */
  isStalled: (id: string) => boolean
  /** Gets the run's lost versions, as `name:3`. */
  onLost: (ids: string[]) => void
}

export class Reservations {
  readonly notices: Notice[] = []
  /** The ID of the run, or the directory of a guest. */
  readonly owner: string
  /** Grows while `upload` makes progress. */
  progress = 0
  readonly #store: RunStore
  readonly #due = new Set<'uploads' | 'uses' | 'scores' | 'files' | 'abandoned'>()
  #abandoned: readonly string[] = []
  readonly #unsent = new Set<string>()
  /** By `name:3`, the scores that the index has. */
  readonly #scores = new Map<string, string>()
  #task: string | null = null
  #retryAt = -Infinity

  constructor(store: RunStore, owner: string) {
    this.#store = store
    this.owner = owner
  }

  /** Whether each unfinished upload of the run is either this job's or lost, and `latest` is current. */
  get isSettled(): boolean {
    return (['uploads', 'abandoned'] as const).every((task) => !this.#due.has(task) && this.#task !== task)
  }

  /** False after a failure too, until it is time to try again. */
  get isBusy(): boolean {
    return this.#task !== null || (this.#due.size > 0 && monotonicMs() >= this.#retryAt)
  }

  changed(what: 'uploads' | 'uses' | 'scores'): void {
    this.#due.add(what)
  }

  /** `ids`: all versions that the run's rewinds have abandoned, as `name:3`. */
  abandon(ids: readonly string[]): void {
    this.#abandoned = ids
    this.#due.add('abandoned')
  }

  /** Completes a reserved version that the outbox may never send. */
  upload(digest: string): void {
    this.#unsent.add(digest)
    this.#due.add('files')
  }

  /** The index has got these scores with the version's number. */
  reserved(id: string, scores: object): void {
    this.#scores.set(id, JSON.stringify(scores))
  }

  tick(facts: () => RunFacts): void {
    const [task] = this.#due
    if (task === undefined || this.#task !== null || !this.isBusy) return
    this.#due.delete((this.#task = task))
    const work = {
      uploads: () => this.#settle(facts()),
      uses: () => this.#lease(facts()),
      scores: () => this.#score(facts()),
      files: () => this.#send(),
      abandoned: () => this.#markAbandoned(facts()),
    }
    void work[task]()
      .catch(() => {
        // The run's own commits report an outage.
        this.#due.add(task)
        this.#retryAt = monotonicMs() + KEY_POLL_MS
      })
      .finally(() => (this.#task = null))
  }

  async #settle({ job, sync, isQueued, isStalled, onLost }: RunFacts): Promise<void> {
    const [store, remote] = [this.#store, this.#store.below(ARTIFACTS_FOLDER)]
    // Earlier releases recorded no owner.
    const own = ({ pending = [] }: RemoteIndex): Reservation[] =>
      pending.filter((one) => (one.owner ? one.owner === this.owner : isQueued(hexOf(one.manifest))))
    const isLeft = (one: Reservation): boolean =>
      sync === null
        ? (one.job ?? -1) < job || isStalled(idOf(one))
        : sync === 'interrupted' || store.now() - one.at > ASSET_SEND_MS
    let index = await indexOf(store)
    const open = own(index).filter((one) => !one.isIncomplete && one.lost !== 'abandoned' && isLeft(one))
    for (const one of open) {
      const digest = hexOf(one.manifest)
      const where = await locate(store, digest)
      const lost = where !== 'elsewhere' ? undefined : sync === null ? 'abandoned' : 'gone'
      let isPending = false
      index = await remote.update((now) => {
        const found = own(now).find(({ manifest }) => hexOf(manifest) === digest)
        if ((isPending = found !== undefined)) Object.assign(found, { owner: this.owner, job, lost })
        return now
      })
      if (isPending && (lost || one.job !== job) && !(lost && one.lost)) this.#announce(idOf(one), !lost)
      // The outbox does not come back to a version that it has found lost.
      if (where === 'bucket' || (where === 'here' && (one.lost || !isQueued(digest)))) this.upload(digest)
    }
    const removed = index.removed.filter(({ lostBy }) => lostBy === this.owner)
    onLost([...removed, ...own(index).filter(({ lost }) => lost)].map(idOf))
  }

  async #send(): Promise<void> {
    const uploader = new Uploader(this.#store.below(ARTIFACTS_FOLDER), this.#store.parent)
    uploader.onAdvance = () => void (this.progress += 1)
    for (const digest of this.#unsent) {
      await this.#store.guard(completeVersion(uploader, digest)).catch((error: unknown) => {
        if (!isLasting(error)) throw error
        const line = `an artifact version stays pending: ${messageOf(error)}. Run rankzero sync to try again`
        this.notices.push({ id: `bucket:${digest}`, line })
      })
      this.#unsent.delete(digest)
    }
  }

  #announce(id: string, isAdopted: boolean): void {
    const line = isAdopted
      ? `an earlier job did not finish the upload of ${id}, so this one completes it`
      : `the upload of ${id} was not finished, so it is lost and no alias leads to it. To complete it, run ` +
        'rankzero sync on the machines that logged it'
    this.notices.push({ id: `bucket:${id}:${isAdopted}`, line })
  }

  #lease({ run, used }: RunFacts): Promise<void> {
    const now = this.#store.now()
    return this.#store.below(ARTIFACTS_FOLDER).update((index) => {
      const wanted = new Set(used.map((one) => digestIn(one) ?? one))
      const found = [...idsOf(index)].filter(([digest, id]) => wanted.has(digest) || wanted.has(id))
      // A guest knows only its own inputs.
      const digests = [...new Set([...(index.uses?.[run]?.digests ?? []), ...found.map(([one]) => one)])]
      if (digests.length > 0)
        index.uses = { ...index.uses, [run]: { digests, until: now + ARTIFACT_LEASE_MS } }
    })
  }

  async #markAbandoned({ run }: RunFacts): Promise<void> {
    const index = await pushAbandoned(this.#store.below(ARTIFACTS_FOLDER), run, this.#abandoned)
    withRegistry(this.#store.parent, (registry) => registry.mirror(index))
  }

  async #score({ run }: RunFacts): Promise<void> {
    const changed = withRegistry(this.#store.parent, (registry) => registry.list({ run })).filter(
      (one) => one.run === run && this.#scores.get(idOf(one)) !== JSON.stringify(one.metrics),
    )
    if (changed.length > 0) await pushMetrics(this.#store.below(ARTIFACTS_FOLDER), changed)
    for (const one of changed) this.reserved(idOf(one), one.metrics)
  }
}

/** `bucket` if that has all files of a version, and `here` if this machine has the rest. */
async function locate(store: RunStore, digest: string): Promise<'bucket' | 'here' | 'elsewhere'> {
  const remote = store.below(ARTIFACTS_FOLDER)
  const blobs = [...(await contentsOf(remote, [digest]))]
  const heads = await mapParallel(blobs, REQUESTS_AT_ONCE, ([one]) => remote.bucket.head(remote.blobKey(one)))
  const missing = blobs.filter(([, size], i) => heads[i]?.size !== size)
  if (missing.length === 0) return 'bucket'
  return missing.every(([sha256, size]) => isThere(store.parent, { sha256, size })) ? 'here' : 'elsewhere'
}

/** For `sync`: uploads what this machine has of a run's lost versions. Returns those now complete. */
export async function completeUploads(store: RunStore, run: string): Promise<string[]> {
  const [uploader, done] = [new Uploader(store.below(ARTIFACTS_FOLDER), store.parent), [] as string[]]
  for (const one of (await indexOf(store)).pending ?? []) {
    if (!one.lost || !one.owner?.includes(run)) continue
    const digest = hexOf(one.manifest)
    if ((await store.guard(completeVersion(uploader, digest, undefined, true))) === true) done.push(idOf(one))
  }
  return done
}
