/** Tells the bucket's index what a run does with its versions (bucket/reservations.ts). */
import { monotonicMs } from '../../base/clock.ts'
import { greatest } from '../../base/extremes.ts'
import type { LedgerUploader } from '../../bucket/index.ts'
import type { RunFacts } from '../../bucket/reservations.ts'
import type { Answer } from '../../record/answers.ts'
import type { CommittedVersion } from '../../record/artifact.ts'
import type { State } from '../../state/index.ts'
import type { Committer } from '../commit.ts'
import { UPLOAD_ABANDONED_MS } from '../limits.ts'

export interface BucketVersionsOptions {
  run: string
  state: State
  clock: () => number
  committer: Committer
  isSync: boolean
  /** Changes while any node uploads. */
  uploaded: () => number
}

export class BucketVersions {
  readonly reservations: LedgerUploader['numbers']['reservations']
  readonly #options: BucketVersionsOptions
  readonly #numbers: LedgerUploader['numbers']
  readonly #sync: RunFacts['sync']
  #settledJob = 0
  /** Since when `use()` has been asking while nothing was uploaded, and when it last asked. */
  #wait = { progress: 0, since: 0, askedAt: -Infinity }
  #stall = { progress: 0, at: -Infinity }

  constructor(options: BucketVersionsOptions, { numbers }: Pick<LedgerUploader, 'numbers'>) {
    this.#options = options
    this.#numbers = numbers
    this.reservations = numbers.reservations
    this.#sync = !options.isSync ? null : options.state.endedAt === null ? 'interrupted' : 'ended'
    if (options.isSync) this.reservations.changed('uploads')
  }

  /** How many jobs the run had before this one. */
  get job(): number {
    return greatest(
      [...this.#options.state.roster.roles.values()].map(({ follows }) => follows?.jobs ?? 0),
      0,
    )
  }

  tick(): void {
    if (this.job !== this.#settledJob) this.reservations.changed('uploads')
    this.#settledJob = this.job
    this.reservations.tick(() => this.#facts())
  }

  /** Gets the version's number, and then writes it to the ledger. */
  reserve(version: CommittedVersion & { digest: string }, scores: object, isOfThisJob: boolean): void {
    const { committer, clock, state } = this.#options
    this.#numbers.add(version, isOfThisJob ? this.job : -1, (body) => {
      const id = `${body.name}:${body.version}`
      this.reservations.reserved(id, scores)
      committer.push({ type: 'note', kind: 'version', body, at: clock() })
      if (!isOfThisJob || state.artifacts.lost.includes(id)) this.reservations.changed('uploads')
    })
  }

  /** The answer to `use()`. Null until the index has all that this job knows. */
  answer(): Omit<Answer, 'to'> | null {
    const [now, progress] = [monotonicMs(), this.#progress]
    this.tick()
    if (this.#numbers.isBusy || !this.reservations.isSettled) return null
    const isSameWait = progress === this.#wait.progress && now - this.#wait.askedAt < UPLOAD_ABANDONED_MS / 2
    this.#wait = { progress, since: isSameWait ? this.#wait.since : now, askedAt: now }
    // Once per period, because no other process gets an answer until the uploads are settled again.
    if (now - this.#wait.since >= UPLOAD_ABANDONED_MS) {
      this.#stall = { progress, at: (this.#wait.since = now) }
      this.reservations.changed('uploads')
    }
    return { owner: this.reservations.owner, progress }
  }

  get #progress(): number {
    return this.#options.uploaded() + this.reservations.progress
  }

  get #isStalled(): boolean {
    const { progress, at } = this.#stall
    return progress === this.#progress && monotonicMs() - at < UPLOAD_ABANDONED_MS
  }

  #facts(): RunFacts {
    const { run, state, committer, clock } = this.#options
    const { artifacts } = state
    return {
      run,
      job: this.job,
      sync: this.#sync,
      used: [...artifacts.used],
      isQueued: (digest) => artifacts.complete.some((one) => one.digest === digest),
      isStalled: (id) => this.#isStalled && !artifacts.isOfLiveProcess(id),
      onLost: (ids) => {
        if (ids.join() !== artifacts.lost.join())
          committer.push({ type: 'note', kind: 'lost-versions', body: { ids }, at: clock() })
      },
    }
  }
}
