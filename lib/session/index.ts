/**
 * Room session: the one open experiment of a run: its key, its state, its end.
 *
 * In: requests to claim a key, to drain, to end. Out: `session` notes for the ledger, the key's lock.
 * Invariants: transitions happen one at a time (async-mutex) and are in the ledger before anyone acts on
 * them; an explicit key is held from before the first backend opens until after the last one closed.
 * It does not decide when to drain (core-session.ts) nor how the run ended (core-status.ts).
 */
import { isDeepStrictEqual } from 'node:util'
import { Mutex } from 'async-mutex'
import { RankzeroError } from '../base/errors.ts'
import {
  acquireKey, collision, type Etcd, type Holder, type KeyHold, type KeyRequest,
} from '../lock/index.ts'
import {
  choicesOfNote, destinationsOf, mergeChoices, optOutListsOf, type OptOutLists, type TrackerChoices,
} from '../record/destination.ts'
import { checkTransition, type SessionState } from './core-session.ts'
import type { FinalStatus } from './core-status.ts'
import { ALIASES_MAX } from './limits.ts'

/** Body of a `session` note; the last one in the ledger is the session's state. */
export interface SessionNote {
  state: SessionState
  key: string
  project: string
  name: string
  /** Other IDs that its drop-ins have accepted. They find the run, and are not locked. */
  aliases?: string[]
  /**
   * Absent in a run that an earlier release began. It stays where it is at the trackers: its Comet key
   * derives from its run key, and its script chooses no destination.
   */
  choices?: Omit<TrackerChoices, keyof OptOutLists>
  cometOff?: string[]
  wandbOff?: string[]
  /** Term of the key's lock, 0 for a generated key, which needs none. */
  keyTerm: number
  /** The key came from a flag, the environment or init(), not from us. */
  explicit: boolean
  /** Null, not absent: a later note takes back what an earlier one said. */
  status: FinalStatus | null
  /** When all processes had ended and their rows were sealed; only meaningful in an `ended` note. */
  endedAt?: number
  /** Why the session was refused. */
  reason: string | null
}

export interface SessionOptions {
  run: string
  /** Run directory. */
  dir: string
  /** Meeting id of the first run of the job. */
  job: string
  lockDir: string
  /** Where the key must be free beside the project (backend/port.ts). */
  domains: readonly string[]
  project: string
  name: string
  onCollision: 'fail' | 'wait' | 'rename'
  /** Commits a note; resolves when it is durable. */
  commit: (note: SessionNote) => Promise<void>
  waiting: (holder: Holder) => void
  /** Null: the lock directory is all that guards a key. */
  lockServers: Etcd | null
  elsewhere?: KeyRequest['elsewhere']
  isPassing?: KeyRequest['isPassing']
  /** Another run may have the key by now, and why; '': it is surely ours again. */
  unsure: (why: string) => void
}

export class Session {
  private readonly options: SessionOptions
  private readonly mutex = new Mutex()
  /** More than one when init() named another project than the one that the key was taken in first. */
  private readonly holds: KeyHold[] = []
  /** It drains, or will as soon as a transition that is on its way has come through. */
  closing = false
  private note: SessionNote
  private isStarted = false
  /** The key was lost before that, when nothing can be noted of it. */
  private lostBefore: Partial<SessionNote> | null = null

  constructor(options: SessionOptions, last: SessionNote | null) {
    const { project, name, run } = options
    this.options = options
    const unsaid = { keyTerm: 0, explicit: false, status: null, reason: null }
    const fresh: SessionNote = { state: 'closed', key: run, project, name, choices: {}, ...unsaid }
    this.note = last ?? fresh
  }

  get state(): SessionState {
    return this.note.state
  }

  get last(): Readonly<SessionNote> {
    return this.note
  }

  /** A change is under way, so `last` may not have the project that init() named yet. */
  get isChanging(): boolean {
    return this.mutex.isLocked()
  }

  /** Why no backend may be called now: another run may have the key; ''. */
  get unsure(): string {
    return this.holds.map((hold) => hold.unsure()).find((why) => why !== '') ?? ''
  }

  /**
   * Takes the key, explicit or generated, before anything of the run is created. Throws COLLISION under
   * `fail`. A second holder of the same run (a restarted aggregator) gets the key of its predecessor at once.
   */
  claim(key: string | null): Promise<void> {
    return this.mutex.runExclusive(async () => {
      const wanted = this.note.explicit ? this.note.key : key
      if (wanted !== null && this.note.state !== 'refused') await this.lock(wanted)
    })
  }

  /** Goes live, or stays refused: the first note of this holder. */
  start(): Promise<void> {
    return this.mutex.runExclusive(async () => {
      const refused = this.note.state === 'refused'
      checkTransition(this.note.state, 'acquiring')
      const reason = refused ? this.note.reason : null
      this.note = { ...this.note, state: 'acquiring', status: null, reason }
      await this.move(refused ? 'refused' : 'live')
      this.isStarted = true
      if (this.lostBefore !== null) await this.refuse(this.lostBefore)
    })
  }

  /**
   * What init() asked for, where no flag or variable said otherwise: a key replaces a generated one, and a
   * project moves the key into its own domain. A key that another run holds turns the session to `refused`:
   * training goes on, the data stays in the ledger until `rankzero sync RUN --key OTHER`.
   */
  adopt(open: { key?: string; project?: string; name?: string }): Promise<void> {
    return this.mutex.runExclusive(async () => {
      const { note } = this
      if (note.state !== 'live') return
      const { key: given = note.key, project = note.project, name = note.name } = open
      // A script that resumes the run by its ID or an alias does not rename it.
      const isKnown = given === this.options.run || note.aliases?.includes(given) === true
      const key = isKnown ? note.key : given
      const moved = key !== note.key || project !== note.project
      if (!moved && name === note.name) return
      this.note = { ...note, project, name }
      try {
        if (moved && (note.explicit || open.key !== undefined)) await this.lock(key)
        await this.options.commit(this.note)
      } catch (error) {
        if (!(error instanceof RankzeroError) || error.code !== 'COLLISION') throw error
        await this.move('refused', { reason: error.message })
      }
    })
  }

  addChoices(added: TrackerChoices): Promise<void> {
    return this.mutex.runExclusive(async () => {
      const { choices: known, state } = this.note
      const all = mergeChoices(choicesOfNote(this.note), added)
      const note = { ...this.note, ...known && { choices: destinationsOf(all) }, ...optOutListsOf(all) }
      if (state === 'ended' || isDeepStrictEqual(note, this.note)) return
      this.note = note
      await this.options.commit(note)
    })
  }

  addAliases(keys: readonly string[]): Promise<void> {
    return this.mutex.runExclusive(async () => {
      const { aliases: known = [], key, state } = this.note
      const others = keys.filter((one) => one !== key && one !== this.options.run)
      const aliases = [...new Set([...known, ...others])].slice(0, ALIASES_MAX)
      if (state !== 'live' || aliases.length === known.length) return
      this.note = { ...this.note, aliases }
      await this.options.commit(this.note)
    })
  }

  drain(): Promise<void> {
    this.closing = true
    return this.mutex.runExclusive(() => this.move('draining'))
  }

  /** The truthful end: committed first, then the key is free for others. */
  end(status: FinalStatus, endedAt?: number): Promise<void> {
    return this.mutex.runExclusive(async () => {
      await this.move('ended', { status, ...endedAt !== undefined && { endedAt } })
      await Promise.all(this.holds.splice(0).map((hold) => hold.end()))
    })
  }

  /** Frees the key for the run that the script resumes instead of this one. */
  giveUpKey(): Promise<void> {
    return this.mutex.runExclusive(async () => {
      await Promise.all(this.holds.splice(0).map((hold) => hold.end()))
    })
  }

  /** Leaves without an end mark: the key rests (KEY_FREE_MS) before another run may take it. */
  release(): void {
    this.closing = true
    for (const hold of this.holds.splice(0)) hold.release()
  }

  private async lock(key: string): Promise<void> {
    const { project } = this.note
    // If only the project has changed, an earlier hold has the key in the trackers' domains.
    const domains = this.holds.some((hold) => hold.key === key) ? [] : this.options.domains
    const hold = await acquireKey({
      ...this.options, project, key, domains, servers: this.options.lockServers, stopped: () => this.closing,
      changed: this.options.unsure,
      lost: (holder, wasOurs) => void this.lose(collision(project, key, holder).message, wasOurs),
    })
    this.holds.push(hold)
    this.note = { ...this.note, key: hold.key, keyTerm: hold.term, explicit: true }
  }

  /** Lock servers gave the key to another run while they could not hear us: what is not sent stays here. */
  private lose(reason: string, wasOurs: boolean): Promise<void> {
    this.options.unsure(reason)
    // Where nothing was sent under it yet, `sync` may choose another key.
    const refusal = { reason, ...wasOurs ? {} : { key: this.options.run, keyTerm: 0, explicit: false } }
    return this.mutex.runExclusive(async () => {
      if (this.isStarted) await this.refuse(refusal)
      else this.lostBefore = refusal
    })
  }

  private async refuse(refusal: Partial<SessionNote>): Promise<void> {
    if (this.note.state === 'live') return this.move('refused', refusal)
    if (this.note.state !== 'draining') return
    this.note = { ...this.note, ...refusal }
    await this.options.commit(this.note)
  }

  private async move(state: SessionState, more: Partial<SessionNote> = {}): Promise<void> {
    checkTransition(this.note.state, state)
    this.note = { ...this.note, ...more, state }
    await this.options.commit(this.note)
  }
}
