/**
 * Versions of artifacts: what the ranks have given is committed to the registry, each time that it is whole.
 *
 * In: the state of the run. Out: versions, and notes of them in the ledger. Invariants: the registry comes
 * first and takes the same version any number of times, so a kill between the two costs nothing; a registry
 * that takes nothing delays no record and no backend.
 * At the end of the run, what agents have left is stored from here, as far as this host can reach it: the
 * ledger has all that was said, whoever was killed.
 */
import { readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { digestOfFiles } from '../../artifact/core-files.ts'
import { isExact, referenceOf } from '../../artifact/core-names.ts'
import { reconcile } from '../../artifact/core-shards.ts'
import { contentPath, isThere, type Content } from '../../artifact/index.ts'
import { hasRegistry, openRegistry, type ArtifactFile, type Registry } from '../../artifact/registry.ts'
import { Storer } from '../../artifact/storer.ts'
import { isBucketRun } from '../../base/bucket-dir.ts'
import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { hostName } from '../../base/platform.ts'
import { ARTIFACT_LEASE_MS, ARTIFACT_SILENCE_MS, ARTIFACT_WAIT_MS } from '../../artifact/limits.ts'
import type { LedgerUploader } from '../../bucket/index.ts'
import { END_POLL_MS } from '../../delivery/limits.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { ARTIFACT_RETRY_MS } from '../limits.ts'
import { NotFetched, whenFetched } from '../../ledger/fetcher.ts'
import type { Notice } from '../../journal/notices.ts'
import { sha256 as digestOf } from '../../rank/sha256.ts'
import type { Answer, Question } from '../../record/answers.ts'
import { isUri, type ArtifactPart, type CommittedVersion, type PartFile } from '../../record/artifact.ts'
import { cliOf } from '../../daemon/spawn.ts'
import type { Session } from '../../session/index.ts'
import { wasCalledBefore, type DueVersion, type Piece } from '../../state/metadata/artifacts.ts'
import type { Notes } from '../../state/types.ts'
import { AbandonedVersions } from './abandoned-versions.ts'
import { BucketVersions, type BucketVersionsOptions } from './bucket-versions.ts'
import type { Part } from '../part.ts'
import { SnapshotCleaner } from './snapshots.ts'
import { VersionMetrics } from './version-metrics.ts'

export interface VersionsOptions extends BucketVersionsOptions {
  /** Run directory. */
  dir: string
  report: (line: string) => void
  session: Session
  uploader: LedgerUploader | null
  /** The exit timeout, ms. */
  endMs: number
}

export class Versions implements Part {
  readonly #options: VersionsOptions
  readonly #parent: string
  readonly #numberedBy: string | undefined
  readonly #snapshots: SnapshotCleaner
  readonly #metrics: VersionMetrics
  readonly #abandoned: AbandonedVersions
  readonly #bucket: BucketVersions | null
  /** Since when each call has been waiting for its files to be stored, and to arrive here. */
  readonly #unstoredSince = new WeakMap<Piece, number>()
  /** By name, the first call of the newest version. */
  readonly #newest = new Map<string, Piece>()
  /** Set when a stored part turned out to be unusable, which makes its version due again. */
  #hasRejected = false
  #registry: Registry | null = null
  /** The digests of the manifest and of the files of the version that `resolve` found last. */
  #content: [string, string] | undefined
  /** How often a file that is read from here has given a sign: who waits sees that it goes on. */
  signs = 0
  #retryAt = -Infinity
  #leaseAt = -Infinity
  /** So many versions that the run reads had a lease then. */
  #leased = 0
  #fault = ''
  /** When a version may be looked at again. What is committed is not, as its note is on the way. */
  readonly #tryAt = new Map<string, number>()

  constructor(options: VersionsOptions) {
    this.#options = options
    this.#parent = dirname(options.dir)
    this.#numberedBy = options.committer.ledger.meta()['numberedBy']
    this.#snapshots = new SnapshotCleaner(this.#parent, options.state.artifacts)
    this.#metrics = new VersionMetrics(options.run, options.committer.ledger, options.state)
    this.#abandoned = new AbandonedVersions(options.state)
    this.#bucket = options.uploader && new BucketVersions(options, options.uploader)
  }

  get notices(): readonly Notice[] {
    return this.#bucket?.reservations.notices ?? []
  }

  get isBusy(): boolean {
    return this.#options.state.artifacts.open().length > 0 || this.#metrics.isStale()
  }

  tick(): void {
    const now = this.#options.clock()
    this.#snapshots.tick(now)
    this.#bucket?.tick()
    if (now < this.#retryAt) return
    this.#markAbandoned()
    // A version stays in the project under which it is committed.
    if (!this.#options.session.isChanging) this.#commitAll(false)
    if (this.#metrics.isStale()) this.#updateMetrics()
    const { used } = this.#options.state.artifacts
    if (now >= this.#leaseAt || used.size > this.#leased) this.#guarded('cannot renew the gc lease', () => {
      this.#leaseAt = now + ARTIFACT_LEASE_MS / 4
      this.#leased = used.size
      if (![...used].every(isUri)) this.#bucket?.reservations.changed('uses')
      this.#lease(now + ARTIFACT_LEASE_MS)
    })
  }

  /** The last versions; who is missing then is missing. Takes `endMs` at most. */
  async finish(): Promise<void> {
    const { state, committer, endMs } = this.#options
    const left = state.artifacts.open().filter(mayBeReachable)
    if (left.length > 0) await this.#storeAll(left, endMs)
    await committer.settled()
    await this.#prefetch()
    while (!this.#isCurrent(state.artifacts.due(true))) await sleep(END_POLL_MS)
    this.#hasRejected = false
    this.#commitAll(true)
    await committer.settled()
    if (this.#hasRejected) this.#commitAll(true)
    const [numbers, until] = [this.#options.uploader?.numbers, monotonicMs() + endMs / 4]
    while (numbers?.isBusy === true && numbers.fault === null && monotonicMs() < until)
      await sleep(END_POLL_MS)
    await committer.settled()
    this.#metrics.review()
    for (; this.#metrics.isStale() && this.#updateMetrics(); await sleep(0)) this.signs++
    this.#markAbandoned()
    this.#snapshots.finish()
    for (; this.#bucket?.reservations.isBusy && monotonicMs() < until; await sleep(END_POLL_MS)) {
      this.#bucket.tick()
    }
    await committer.settled()
  }

  /** The answer to a `use()` of this process. Null: not yet. */
  resolve(instance: string, { reference = '', project }: Question): Omit<Answer, 'to'> | null {
    const { run, state, session } = this.#options
    // A rewind moves `latest`.
    if (state.timeline.awaitsCut && !isExact(reference)) return null
    this.#markAbandoned()
    if (this.#bucket !== null) {
      return state.roster.get(instance) !== undefined || session.closing ? this.#bucket.answer() : null
    }
    try {
      const registry = hasRegistry(this.#parent) ? this.#registry ??= openRegistry(this.#parent) : null
      const found = registry?.find(reference, project, run)
      if (!registry || !found) return { version: null }
      // All ranks ask for the same version.
      if (this.#content?.[0] !== found.digest) {
        this.#content = [found.digest, digestOfFiles(registry.files(found))]
      }
      return { version: referenceOf(found), content: this.#content[1] }
    } catch (error) {
      const isInvalid = error instanceof RankzeroError && error.code === 'USAGE'
      return { ...isInvalid && { version: null }, warning: messageOf(error) }
    }
  }

  /** False once an open call waits only for its number, or for files that no process will send. */
  isUncommitted({ member, seq }: Piece): boolean {
    const { state, uploader } = this.#options
    const id = `${member.instance} ${seq}`
    if (uploader?.numbers.referenceOf(id, false) !== undefined) return false
    if (!member.hasEnded) return true
    const due = state.artifacts.due(false).find(({ calls }) => calls.includes(id))
    return due !== undefined && !this.#tryAt.has(attemptId(due))
  }

  /** Whether the version has all files of this part. */
  contains(reference: string, { list, host }: ArtifactPart): boolean {
    try {
      const registry = this.#registry ??= openRegistry(this.#parent)
      const version = registry.find(reference)
      const digests = new Set(version && registry.files(version).map(({ sha256 }) => sha256))
      return (list && this.#filesOf(0, list, host))?.every(({ sha256 }) => digests.has(sha256)) === true
    } catch {
      return false
    }
  }

  close(): void {
    this.#registry?.close()
  }

  /** A file has arrived, which may be a list that a version waits for. */
  retry(): void {
    for (const [what, at] of this.#tryAt) if (at < Infinity) this.#tryAt.delete(what)
  }

  /** The status with what only the bucket's side knows of its versions. */
  describe(status: RunStatus): RunStatus {
    const { uploader } = this.#options
    if (uploader === null || status.artifacts === undefined) return status
    const unnumbered = uploader.numbers.overdue(status.state === 'ended')
    const more = { numberedBy: this.#numberedBy, ...unnumbered.length > 0 && { unnumbered } }
    return { ...status, artifacts: { ...status.artifacts, ...more } }
  }

  #isCurrent(all: readonly DueVersion[]): boolean {
    const { uploader, session } = this.#options
    return !all.map(({ name }) => uploader?.numbers.isCurrent(name, session.last.project)).includes(false)
  }

  /** A failure is reported by the commit that follows. */
  async #prefetch(): Promise<void> {
    const { state, dir } = this.#options
    const read = (): unknown => state.artifacts.due(true).map((due) => this.#metrics.initial(due))
    if (isBucketRun(dir)) await whenFetched(read).catch(() => {})
  }

  async #storeAll(left: readonly Piece[], endMs: number): Promise<void> {
    const cli = cliOf(process.env)
    if (cli === null) return
    const storer = new Storer(cli, process.env)
    const all = left.map(async ({ member, rank, seq, time, said }) => {
      const [of, host] = [member.instance, member.unpack().origin.node]
      const isRemote = host !== hostName()
      const stored = await storer.store({ parent: this.#parent, said, rank, at: time, isRemote })
      const { snapshot } = said
      if (!('later' in stored)) return this.#note('part', { of, seq, host, snapshot, ...stored })
      this.#options.report(`files of ${said.name} are not stored yet: ${stored.error}`)
      this.#note('part', { of, seq, host, fault: stored.error })
    })
    let isDone = false
    void Promise.all(all).then(() => { isDone = true })
    for (const begun = monotonicMs(); !isDone; await sleep(ARTIFACT_WAIT_MS)) {
      this.signs = storer.signs
      const now = monotonicMs()
      if (now - begun > endMs || now - storer.signAt > ARTIFACT_SILENCE_MS) break
    }
    storer.close()
  }

  #note<K extends 'part' | 'version'>(kind: K, body: Notes[K]): void {
    const { committer, clock } = this.#options
    committer.push({ type: 'note', kind, body, at: clock() })
  }

  #commitAll(isLast: boolean): void {
    const now = this.#options.clock()
    // Versions follow the order of the calls, although a later one may be stored sooner on another node.
    const holdsBack = (piece: Piece): boolean => {
      const since = this.#unstoredSince.get(piece) ?? now
      this.#unstoredSince.set(piece, since)
      return !isLast && !piece.member.hasEnded && now - since < ARTIFACT_SILENCE_MS
    }
    const held = new Set<string>()
    for (const due of this.#options.state.artifacts.due(isLast, holdsBack)) {
      // A note that was pushed in this loop may have been applied, and have closed a later one.
      if (held.has(due.name) || this.#options.state.artifacts.callsOf(due.key).length === 0) continue
      const [what, last] = [attemptId(due), this.#lastCallOf(due)]
      const tryAt = this.#tryAt.get(what) ?? -Infinity
      if (tryAt < Infinity && holdsBack(last)) held.add(due.name)
      if (isLast ? tryAt === Infinity && this.#bucket !== null : now < tryAt) continue
      if (!isLast && !this.#isCurrent([due])) return
      this.#guarded(`cannot commit the version of ${due.name}`, () => {
        const metrics = this.#metrics.initial(due)
        const version = this.#commit(due, metrics, isLast)
        this.#tryAt.set(what, now + ARTIFACT_RETRY_MS)
        if (version === null) return
        if (this.#bucket === null) this.#note('version', version)
        else this.#bucket.reserve(version, metrics, this.#isOfThisJob(last))
        this.#tryAt.set(what, Infinity)
        held.delete(due.name)
      })
      if (!isLast || this.#fault === '') continue
      for (const { part: { of, seq, host } } of due.parts) {
        this.#note('part', { of, seq, host, fault: this.#fault })
      }
    }
  }

  #lastCallOf({ key }: DueVersion): Piece {
    return this.#options.state.artifacts.callsOf(key).reduce((a, b) => b.time > a.time ? b : a)
  }

  #isOfThisJob({ member }: Piece): boolean {
    const jobs = member.rank?.role.follows?.jobs ?? 0
    return !this.#options.isSync && (member.job ?? jobs) >= jobs
  }

  #markAbandoned(): void {
    if (!this.#abandoned.isStale) return
    const mark = (ids: string[]): void => this.#bucket === null
      ? (this.#registry ??= openRegistry(this.#parent)).setAbandoned(this.#options.run, ids)
      : this.#bucket.reservations.abandon(ids)
    this.#guarded('cannot mark the versions that a rewind has abandoned', () => this.#abandoned.update(mark))
  }

  /** False if the registry could not be written. */
  #updateMetrics(): boolean {
    this.#guarded("cannot store the metrics of the run's artifact versions",
      () => this.#metrics.update(this.#registry ??= openRegistry(this.#parent)))
    this.#bucket?.reservations.changed('scores')
    return this.#fault === ''
  }

  /** A registry that cannot be written is told once, and asked again later. */
  #guarded(what: string, work: () => void): void {
    try {
      work()
      this.#fault = ''
    } catch (error) {
      this.#retryAt = this.#options.clock() + ARTIFACT_RETRY_MS
      const fault = `${what}: ${messageOf(error)}`
      if (fault !== this.#fault && !(error instanceof NotFetched)) this.#options.report(fault)
      this.#fault = fault
    }
  }

  /** What this run reads, and what waits for other ranks, stays in the store as long as the run lives. */
  #lease(until: number): void {
    const { state: { artifacts }, run } = this.#options
    const waiting = artifacts.waiting()
    if (waiting.length + artifacts.used.size === 0) return
    const registry = this.#registry ??= openRegistry(this.#parent)
    // Of a version its manifest stands for all of it.
    const read = [...artifacts.used].filter((one) => !isUri(one))
      .flatMap((one) => registry.find(one)?.digest ?? [])
    const parts = waiting.flatMap(({ list, host }) => [list!, ...this.#filesOf(0, list!, host) ?? []])
      .flatMap(({ sha256 }) => sha256 ?? [])
    registry.lease(run, [...new Set([...read, ...parts])], until)
  }

  /** Null: its files are on other nodes, and more may come. */
  #commit(
    due: DueVersion, metrics: Record<string, number>, isLast: boolean,
  ): CommittedVersion & { digest: string } | null {
    const { run, session: { last: { project, key: experiment } }, state, uploader } = this.#options
    const { key, sign, lists, name, type, step, call, repeat, aliases, metadata, at, calls } = due
    const last = this.#lastCallOf(due)
    const found = due.parts.map(({ rank, part }) =>
      ({ rank, part, files: this.#filesOf(rank, part.list!, part.host) }))
    const away = found.filter(({ files }) => files === null).map(({ rank }) => rank)
    if (away.length === due.parts.length || (away.length > 0 && !isLast)) return null
    const { files: given, errors } = reconcile(found.map((one) => ({ ...one, files: one.files ?? [] })))
    if (away.length === 0 && this.#reject(due, errors)) return null
    const missing = [...new Set([...due.missing, ...away, ...errors.keys()])].sort((a, b) => a - b)
    this.#registry ??= openRegistry(this.#parent)
    const isOwn = this.#isOfThisJob(last)
    const isNewest = isOwn && !wasCalledBefore(last, this.#newest.get(name) ?? last)
    const first = state.artifacts.callsOf(key).reduce((a, b) => wasCalledBefore(b, a) ? b : a, last)
    if (isNewest) this.#newest.set(name, first)
    const skew = uploader && isOwn ? last.member.clock.offset + uploader.store.now() - wallMs() : 0
    const version = this.#registry.commit({
      name, type, step, run, project, key: experiment, metrics, metadata, aliases,
      missing, used: [...state.artifacts.used], at: at + Math.round(skew), files: given,
    }, calls.length > 0 ? { at, isNewest } : undefined)
    // Nothing needs its lists any more, and with a lease they are known to who cleans the store.
    this.#registry.lease(run, due.parts.map(({ part }) => part.list!.sha256), this.#options.clock())
    const { files, bytes, digest } = version
    return {
      // When what is away has come, it is made anew.
      key, sign: away.length === 0 ? sign : `${sign} without ${away.join()}`,
      name, version: version.version, step, at, files, bytes, ...lists && { lists }, ...repeat && { repeat },
      // One rank can repeat its call alone, to add an alias to a version that is complete.
      missing: repeat ? [...version.missing] : missing,
      ...call !== undefined && { call }, digest, ...aliases.length > 0 && { aliases },
      ...calls.length > 0 && { calls }, ...version.run !== run && { isReused: true },
    }
  }

  /** Replaces parts by their errors, unless a part that is yet to be stored may supply what they lack. */
  #reject({ name, parts }: DueVersion, errors: ReadonlyMap<number, string>): boolean {
    if (errors.size === 0 || this.#options.state.artifacts.open().some(({ said }) => said.name === name)) {
      return false
    }
    for (const { rank, part: { of, seq, host } } of parts) {
      if (errors.has(rank)) this.#note('part', { of, seq, host, error: errors.get(rank)! })
    }
    return this.#hasRejected = true
  }

  /** Null: not here. Nodes that share no directory have their own store. */
  #filesOf(rank: number, list: Content, host: string): ArtifactFile[] | null {
    if (!isThere(this.#parent, list)) return null
    const files = JSON.parse(readFileSync(contentPath(this.#parent, list), 'utf8')) as PartFile[]
    // With a bucket, each node uploads its own files.
    const isWhole = host === hostName() || this.#options.uploader !== null || files.every(
      ({ size, sha256, uri }) => uri !== undefined || isThere(this.#parent, { size: size!, sha256: sha256! }))
    return isWhole ? files.map((file) => ({ ...file, rank })) : null
  }
}

const attemptId = ({ key, sign, aliases, calls }: DueVersion): string =>
  digestOf(JSON.stringify([key, sign, aliases, calls]))

/**
 * A pod's host name never comes back, so the name cannot decide. An inventory identifies its files on any
 * host; a bare path or a `file:` URI of another host could name different files here.
 */
const mayBeReachable = ({ member, said: { path, snapshot, inventory, uri = '' } }: Piece): boolean =>
  member.unpack().origin.node === hostName()
  || (path === undefined ? !uri.startsWith('file:') : (snapshot ?? inventory) !== undefined)
