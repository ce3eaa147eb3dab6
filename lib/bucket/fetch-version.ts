/**
 * Resolves a reference in the bucket's index, once, and brings that version to this machine.
 *
 * Local versions do not take part, so all machines of a job get the same answer. The reservations of the
 * caller's own job count as versions, and those of other jobs only when they are complete.
 */
import { mkdirSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { digestIn, digestReference, isExact, isLatest } from '../artifact/core-names.ts'
import { resolveReference } from '../artifact/core-projects.ts'
import { isThere } from '../artifact/index.ts'
import { ANSWER_POLL_MS, AGGREGATOR_ABSENT_MS, ASSET_SEND_MS } from '../artifact/limits.ts'
import { filesIn } from '../artifact/oci/manifests.ts'
import { NO_AGGREGATOR, StallTimeout } from '../artifact/stall-timeout.ts'
import {
  addEntries,
  hexOf,
  idOf,
  lookupOf,
  lookupOfRun,
  type RemoteIndex,
  type Reservation,
} from '../artifact/remote/core-index.ts'
import { monotonicMs, sleep, wallMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { AnswerFile } from '../journal/answers.ts'
import type { Download } from '../ledger/fetcher.ts'
import { tryLock } from '../ledger/lockdb.ts'
import type { Answer } from '../record/answers.ts'
import { trimCache } from './cache.ts'
import { digestsOf, fetchBlobs } from './contents.ts'
import { DOWNLOAD_TRIES, KEY_POLL_MS, URGENT_COMMIT_MS } from './limits.ts'
import { pin } from './pins.ts'
import { fetchManifests, indexOf, mirrorVersions, withRegistry } from './registry.ts'
import { isLasting, type RunStore } from './store.ts'

type Wanted = Extract<Download, { is: 'version' }>

const SYNC = 'wait for its job, or run rankzero sync on the machines that logged it'

/**
 * Resolves to the digest reference of the version, or to '' if there is none.
 * @throws RankzeroError UNAVAILABLE or DAMAGED if that is unknown, or its files cannot be had.
 */
export async function fetchVersion(store: RunStore, wanted: Wanted): Promise<string> {
  const fetch = new VersionFetch(store, wanted)
  try {
    // A request may hang for longer than the caller is to wait.
    return await Promise.race([fetch.run(), fetch.watch()])
  } finally {
    fetch.close()
  }
}

const isUploading = ({ lost, isIncomplete }: Reservation): boolean => !lost && !isIncomplete

function resolve(index: RemoteIndex, { reference, project }: Wanted, job?: Answer): Reservation | null {
  const [digest, { entries, pending = [] }] = [digestIn(reference), index]
  const all = [...entries, ...pending]
  if (digest !== undefined) return all.find(({ manifest }) => hexOf(manifest) === digest) ?? null
  if (isExact(reference)) return resolveReference(reference, lookupOf({ ...index, entries: all }), project)
  const view = structuredClone(index)
  addEntries(
    view,
    pending.filter((one) => job?.owner !== undefined && one.owner === job.owner && isUploading(one)),
  )
  const own = job?.run === undefined ? undefined : lookupOfRun(view, job.run)
  return resolveReference(reference, lookupOf(view), project, own)
}

/** Whether it asks for the newest version of a name that several runs have logged. */
function dependsOnRun({ entries }: RemoteIndex, { reference }: Wanted, found: Reservation | null): boolean {
  const runs = entries.flatMap((one) => (one.name === found?.name ? (one.runs ?? []) : []))
  return isLatest(reference) && new Set(runs).size > 1
}

class VersionFetch {
  readonly #store: RunStore
  readonly #wanted: Wanted
  readonly #timeout: StallTimeout
  #answers: AnswerFile | undefined
  #question: (() => Answer | undefined) | undefined
  #job: Answer | undefined
  #target: Reservation | null = null
  /** The bytes of this attempt, the most of any, and the failures since that last grew. */
  readonly #bytes = { now: 0, most: 0, failures: 0 }
  #isClosed = false

  constructor(store: RunStore, wanted: Wanted) {
    this.#store = store
    this.#wanted = wanted
    this.#timeout = new StallTimeout(wanted.reference, wanted.use === undefined)
  }

  async run(): Promise<string> {
    const { reference, use } = this.#wanted
    let found = digestIn(reference) === undefined ? null : this.#local()
    while (found === null && !this.#isClosed) {
      found = await this.#attempt().catch((error: unknown) => {
        if (use === undefined || !(error instanceof RankzeroError) || isLasting(error)) throw error
        this.#timeout.state = { why: error.message, remedy: error.remedy }
        this.#bytes.failures++
        return isExact(reference) ? this.#local() : null
      })
      if (found === null) await sleep(URGENT_COMMIT_MS)
    }
    return found ?? ''
  }

  async watch(): Promise<string> {
    for (; !this.#isClosed; await sleep(URGENT_COMMIT_MS, true)) this.#timeout.check()
    return ''
  }

  close(): void {
    this.#isClosed = true
    this.#answers?.close()
  }

  /** A number or digest never changes its meaning, so this machine can serve it during an outage. */
  #local(): string | null {
    const [{ parent }, { reference, project, holder }] = [this.#store, this.#wanted]
    const version = withRegistry(parent, (registry) => registry.find(reference, project))
    if (version === null) return null
    pin(parent, holder, version.digest)
    return hasFiles(parent, version.digest) ? digestReference(version.name, version.digest) : null
  }

  /** Null if it has to wait. */
  async #attempt(): Promise<string | null> {
    const [store, wanted] = [this.#store, this.#wanted]
    await store.checkServer()
    let index = await indexOf(store)
    this.#target ??= isExact(wanted.reference) ? resolve(index, wanted) : null
    if (this.#target === null) {
      const isUnsure = Boolean(wanted.use?.journal) && !(await this.#askAggregator())
      if (wanted.use?.journal) index = await indexOf(store)
      // Any upload of that name may then be the job's own.
      const mayCount = (one: Reservation): boolean => isUploading(one) && wanted.reference.includes(one.name)
      const hasUnnumbered = [...(this.#answers?.answers.values() ?? [])].some((one) =>
        digestIn(one.version ?? ''),
      )
      if (isUnsure && (hasUnnumbered || index.pending?.some(mayCount))) return null
      this.#target = resolve(index, wanted, this.#job)
      if (isUnsure && this.#job === undefined && dependsOnRun(index, wanted, this.#target))
        this.#timeout.warn(NO_AGGREGATOR.why)
      // In an outage, `wait()` returns a digest that only the aggregator can bring to the index.
      if (isUnsure && this.#target === null && digestIn(wanted.reference) !== undefined) return null
    }
    if (this.#target === null) return ''
    const [target, digest] = [this.#target, hexOf(this.#target.manifest)]
    const pending = index.pending?.find(({ manifest }) => hexOf(manifest) === digest)
    if (pending?.lost && !isExact(wanted.reference)) return (this.#target = null)
    pin(store.parent, wanted.holder, digest)
    if (!(await fetchManifests(store, digest, target.config)) || !(await this.#download(digest)))
      return this.#awaitUpload(idOf(target), pending)
    await mirrorVersions(store, index, [target])
    await trimCache(store).catch(() => {})
    return digestReference(target.name, digest)
  }

  /** It answers once the index has all versions of the job. False if it cannot be reached. */
  async #askAggregator(): Promise<boolean> {
    for (this.#timeout.state = NO_AGGREGATOR; !this.#pollAnswer(); await sleep(ANSWER_POLL_MS)) {
      const file = this.#answers
      if (this.#isClosed || file?.isOver !== false || file.silentMs >= AGGREGATOR_ABSENT_MS) return false
    }
    return true
  }

  /** Whether a new answer has come. */
  #pollAnswer(): boolean {
    const { use, reference, project } = this.#wanted
    try {
      if (use?.journal) this.#answers ??= new AnswerFile(use.journal)
      this.#question ??= this.#answers?.ask(reference, project)
    } catch {
      // The run has ended, or shared memory is full.
    }
    const answer = this.#question?.()
    if (answer?.isProvisional) this.#timeout.follow(answer, this.#answers)
    if (answer === undefined || answer.isProvisional) return false
    if (answer.stalled && !this.#job?.stalled) this.#timeout.warn(answer.stalled)
    if (answer.progress !== this.#job?.progress) this.#timeout.reset()
    this.#job = answer
    this.#question = undefined
    return true
  }

  #awaitUpload(id: string, pending: Reservation | undefined): null {
    const { url } = this.#store
    if (pending === undefined)
      throw new RankzeroError(
        'DAMAGED',
        `files of ${id} are missing or damaged in ${url}`,
        'log the files again',
      )
    const why = `${id} is not completely uploaded to ${url}`
    if (pending.lost || (!this.#wanted.use && this.#store.now() - pending.at > ASSET_SEND_MS))
      throw new RankzeroError('DAMAGED', why, SYNC)
    this.#timeout.state = { why, remedy: SYNC }
    if (this.#job === undefined || this.#job.owner === pending.owner) this.#pollAnswer()
    return null
  }

  /** Whether all files are here now. One process of the machine downloads, and the others wait for it. */
  async #download(digest: string): Promise<boolean> {
    const [{ parent }, timeout, bytes] = [this.#store, this.#timeout, this.#bytes]
    if (hasFiles(parent, digest)) return true
    const [path, files] = [join(parent, '.downloads', digest), filesIn(parent, digest)]
    const release = await this.#lock(path)
    let touchedAt = monotonicMs()
    const count = (length: number): void => {
      if ((bytes.now += length) > bytes.most) {
        bytes.most = bytes.now
        bytes.failures = 0
      }
      // A download that keeps breaking off at the same place makes no progress.
      if (bytes.failures >= DOWNLOAD_TRIES) return
      timeout.state = { why: `${Math.round(bytes.now / 1e6)} MB downloaded`, remedy: 'check the network' }
      timeout.reset()
      if (release === null || monotonicMs() - touchedAt < KEY_POLL_MS) return
      touchedAt = monotonicMs()
      utimesSync(path, new Date(), new Date(wallMs() + TOUCHED_MS))
    }
    bytes.now = files.reduce((sum, file) => sum + (isLocal(parent, file) ? (file.size ?? 0) : 0), 0)
    try {
      const lacking = this.#isClosed || (await fetchBlobs(this.#store, digestsOf(files), { onBytes: count }))
      return lacking !== true && lacking.length === 0
    } finally {
      release?.()
    }
  }

  /** Null if the disk has no locks. The holder shows its progress in the time of the file. */
  async #lock(path: string): Promise<(() => void) | null> {
    for (let seen = 0; !this.#isClosed; await sleep(ANSWER_POLL_MS)) {
      try {
        mkdirSync(join(path, '..'), { recursive: true })
        const lock = tryLock(path)
        if (lock !== null) return () => lock.release({ unlink: true })
      } catch {
        break
      }
      const { mtimeMs = 0, ctimeMs = 0 } = statSync(path, { throwIfNoEntry: false }) ?? {}
      if (mtimeMs !== seen && mtimeMs > ctimeMs) this.#timeout.reset()
      seen = mtimeMs
      this.#timeout.state = { why: 'another process is downloading it', remedy: 'check the network' }
    }
    return null
  }
}

/** Progress sets a time in the future, unlike the creation of the file by a holder that gets nothing. */
const TOUCHED_MS = 60_000

const isLocal = (parent: string, { uri, sha256, size }: ReturnType<typeof filesIn>[number]): boolean =>
  uri !== undefined || isThere(parent, { sha256: sha256 ?? '', size: size ?? 0 })

const hasFiles = (parent: string, digest: string): boolean =>
  filesIn(parent, digest).every((file) => isLocal(parent, file))
