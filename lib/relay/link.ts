/**
 * Relay, the way to the head of one run: starts it where none is, and says what core-window.ts has to say.
 *
 * In: items of the topic. Out: frames; a head that lives as long as it is needed.
 * Invariants: whatever is lost with a connection or a head is said again; the head lives in the time of the
 * run, which goes on with what comes: however long a network was away, no row is closed for it.
 */
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { batchFrom } from '../agent/unit.ts'
import { hostName, isAlive } from '../base/platform.ts'
import { readEndpoint, readStatus } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { monotonicMs, wallMs } from '../base/clock.ts'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { openRun, type DaemonPlace } from '../launch/daemons.ts'
import { ACK_STALL_MS, RECONNECT_MS_MAX } from '../agent/limits.ts'
import { RELAY_AGAIN_MS, RELAY_BEATS_MAX, RELAY_BEAT_MS, RELAY_TIME_MS } from './limits.ts'
import { meetingSecretPath, readMeeting } from '../lock/index.ts'
import { connectDealer, readKeys, type Dealer } from '../transport/index.ts'
import {
  decodeFrame, encodeFrame, PROTOCOL_VERSION, type Bodies, type Decision, type Frame, type FrameType,
} from '../wire/index.ts'
import { Window, type HelloInstance, type Item, type Said } from './core-window.ts'

export interface LinkOptions {
  place: DaemonPlace
  lockDir: string
  meeting: string
  /** By which name it is served, and its directory is called. */
  run: string
  /** When it begins, by its own clock. */
  time: number
  /** Further arguments of its head. */
  args: readonly string[]
  report: (line: string) => void
}

export class Link {
  readonly window = new Window()
  readonly dir: string
  /** The topic says that the run has ended. */
  isOver = false
  readonly #options: LinkOptions
  readonly #agent = randomBytes(16).toString('hex')
  readonly #alive = new Set<string>()
  /** Of the run, as the head was told last; and when that was, by our clock. */
  #time: number
  #toldAt = 0
  #phase: 'down' | 'opening' | 'asking' | 'live' = 'down'
  #dealer: Dealer | null = null
  #term = 0
  #retryAt = 0
  #failures = 0
  #movedAt = 0
  #heardAt = 0
  #beatAt = 0
  #told = ''

  /** @throws RankzeroError USAGE: the run itself is there. */
  constructor(options: LinkOptions) {
    const { place, run, meeting, time } = this.#options = options
    this.dir = join(place.dir, run)
    const own = readEndpoint(this.dir)?.meeting
    if (existsSync(ledgerPath(this.dir)) && own !== undefined && own !== meeting) {
      throw new RankzeroError('USAGE', `${this.dir} is the original run directory, not a relay's copy`,
        'give the relay a directory of its own with --dir')
    }
    const before = readStatus(this.dir)
    this.#time = Math.max(time, before?.updatedAt ?? 0)
    for (const { instance, state } of before?.members ?? []) {
      if (state === 'live' || state === 'suspect') this.#alive.add(instance)
    }
  }

  push(item: Item): void {
    if (item.is === 'ended') this.#alive.delete(item.instance)
    else if (item.is !== 'decision') this.#alive.add(item.instance)
    this.isOver = false
    this.window.push(item)
    this.#pump()
  }

  /** Everything that came is in the ledger, and the run there has ended. */
  get isDone(): boolean {
    return this.window.size === 0 && readStatus(this.dir)?.state === 'ended'
  }

  tick(): void {
    const now = monotonicMs()
    if (this.#phase === 'down') {
      // One that has ended is only taken up again for what comes after that.
      const isNeeded = this.window.size > 0 || !this.isDone
      if (isNeeded && now >= this.#retryAt) void this.#open()
      return
    }
    if (this.#phase === 'opening') return
    const since = Math.min(this.#heardAt, this.window.isWaiting ? this.#movedAt : now)
    if (now - since > ACK_STALL_MS) return this.#down('it is not responding')
    if (now - this.#beatAt >= RELAY_BEAT_MS) this.#beat(now)
    this.#pump()
    // Nothing more comes that time could go on with.
    if (this.isOver && this.window.size === 0) this.#tell(this.#time + now - this.#toldAt)
  }

  /** `leave`: its head is asked to go, and the run goes on with the next relay. */
  close(leave: boolean): void {
    this.#dealer?.close()
    this.#dealer = null
    this.#phase = 'opening'
    const head = readMeeting(this.#options.lockDir, this.#options.meeting)
    if (!leave || head === null || !isAlive(head.pid, head.procStart)) return
    try {
      process.kill(head.pid, 'SIGTERM')
    } catch {
      // It has just gone by itself.
    }
  }

  async #open(): Promise<void> {
    const { place, lockDir, meeting, run, args } = this.#options
    this.#phase = 'opening'
    try {
      let head = readMeeting(lockDir, meeting)
      if (head === null || !isAlive(head.pid, head.procStart)) {
        const all = ['--meeting', meeting, '--resume', run, '--time', `${Math.round(this.#time)}`, ...args]
        await openRun(place, all, () => {}, new AbortController().signal)
        head = readMeeting(lockDir, meeting)
      }
      if (head === null) throw new Error('its address is not known yet')
      this.#connect(head.port)
    } catch (error) {
      this.#down(messageOf(error))
    }
  }

  #connect(port: number): void {
    const { lockDir, meeting } = this.#options
    const isOurs = (): boolean => this.#dealer === dealer
    const dealer: Dealer = connectDealer({
      host: '127.0.0.1', port, keys: readKeys(meetingSecretPath(lockDir, meeting)),
      onUp: () => { if (isOurs()) this.#hello([]) },
      onFrame: (frame) => {
        if (!isOurs()) return
        try {
          this.#hear(decodeFrame(frame))
        } catch (error) {
          this.#down(messageOf(error))
        }
      },
      onDown: (why) => { if (isOurs()) this.#down(why) },
    })
    this.#dealer = dealer
    this.#phase = 'asking'
    this.#heardAt = this.#movedAt = monotonicMs()
  }

  #down(why: string): void {
    this.#dealer?.close()
    this.#dealer = null
    this.#phase = 'down'
    this.#retryAt = monotonicMs() + Math.min(RECONNECT_MS_MAX, RELAY_AGAIN_MS * ++this.#failures)
    // A head goes when all that it knows of have ended; that is told when it comes to nothing.
    if (this.#failures < 3 || why === this.#told) return
    this.#told = why
    this.#options.report(`run ${this.#options.run} is waiting for its aggregator: ${why}`)
  }

  #hear(frame: Frame): void {
    const now = this.#heardAt = monotonicMs()
    if (frame.type === 'REFUSE') return this.#down(frame.body.message)
    if (frame.type === 'WELCOME') {
      this.#term = frame.term
      if (this.#phase === 'asking') {
        this.window.reset(frame.body.credit)
        this.#toldAt = now
      }
      this.#phase = 'live'
      const refused = this.window.welcomed(frame.body.instances)
      if (refused !== null) return this.#down(refused)
      this.#moved(now)
    } else if (frame.type === 'ACK') {
      const { instance, seq, ended = false } = frame.body
      if (this.window.acked(instance, seq, ended)) this.#moved(now)
    }
    this.#pump()
  }

  #moved(now: number): void {
    this.#movedAt = now
    this.#failures = 0
    this.#told = ''
  }

  #pump(): void {
    while (this.#phase === 'live' && this.#dealer?.full === false) {
      if (!this.window.isWaiting) this.#movedAt = monotonicMs()
      const said = this.window.next()
      if (said === null) return
      if (said.time - this.#time >= RELAY_TIME_MS) this.#tell(said.time)
      if (!this.#say(said)) return this.#down('it is not accepting messages')
    }
  }

  #say(said: Said): boolean {
    if (said.say === 'hello') return this.#hello(said.instances)
    if (said.say === 'decision') return this.#hello([], said.body)
    if (said.say === 'skip') return this.#send('SKIP', said.body)
    if (said.say === 'end') return this.#send('END', said.body)
    const { data, from } = said
    return this.#send('BATCH', from === null ? data : batchFrom(data, from))
  }

  #hello(instances: HelloInstance[], decision?: Decision): boolean {
    const { meeting, run } = this.#options
    return this.#send('HELLO', {
      agent: this.#agent, host: hostName(), pid: process.pid, run, meeting, protocol: PROTOCOL_VERSION,
      sentAt: wallMs(), instances, decision,
    })
  }

  /** So late it is when all is there that was said before. */
  #tell(time: number): void {
    this.#time = time
    this.#toldAt = monotonicMs()
    this.#send('BEAT', { sentAt: 0, time, instances: [] })
  }

  /** Of no time: that somebody still lives is no proof that he lived beside another one of his rank. */
  #beat(now: number): void {
    this.#beatAt = now
    const instances = [...this.#alive].map((instance) =>
      ({ instance, alive: true, logged: 0, lost: 0, backlog: 0 }))
    for (let at = 0; at === 0 || at < instances.length; at += RELAY_BEATS_MAX) {
      const some = instances.slice(at, at + RELAY_BEATS_MAX)
      this.#send('BEAT', { sentAt: 0, time: this.#time, instances: some })
    }
  }

  #send<T extends FrameType>(type: T, body: Bodies[T]): boolean {
    return this.#dealer?.send(encodeFrame(type, this.#term, body)) ?? false
  }
}
