/**
 * Room relay: makes runs again from what backend kafka has put into a topic, with a head of their own here.
 *
 * In: a topic. Out: run directories, and the backends of this side. Invariants: the brokers hear that a
 * message was read only when the ledger has it for good, so the topic is the memory of a relay, which may die
 * at any instant; what is read again is known by instance and seq: exactly once.
 * To a head it is an agent, whose records come from a topic instead of journals.
 *
 * topic → core-incoming → core-window → a head; what is done goes to core-offsets → the brokers.
 */
import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { HEADER, type About } from '../backend/kafka/core-message.ts'
import type { Source, Taker, TopicMessage } from '../backend/kafka/reader.ts'
import { sleep } from '../base/clock.ts'
import { EXIT, messageOf, RankzeroError } from '../base/errors.ts'
import type { DaemonPlace } from '../launch/daemons.ts'
import { RELAY_COMMIT_MS, RELAY_LOOK_MS } from '../backend/kafka/limits.ts'
import { OUTBOX_SYNC_MS } from '../delivery/limits.ts'
import { readJson, writeJson } from '../ledger/json-file.ts'
import { readEndpoint, readStatus } from '../ledger/run-directory.ts'
import { RELAY_BYTES_MAX, RELAY_ITEMS_MAX } from './limits.ts'
import { elect } from '../lock/index.ts'
import { meetingOfRun } from '../rank/index.ts'
import { readMessage, servedAs, type Incoming } from './core-incoming.ts'
import { Offsets } from './core-offsets.ts'
import { Link } from './link.ts'

export interface RelayOptions {
  /** `id`: by which the brokers know how far this relay is. */
  open: (id: string, taker: Taker) => Source
  report: (line: string) => void
  /** Of its heads; their locks are where `lockDirOf` says. */
  place: Omit<DaemonPlace, 'lockDirs'>
  /** It ends when all that is in the topic is here, and all runs of it have ended. */
  untilEnd: boolean
  /** Resolves when it is to stop. */
  stopped: Promise<void>
}

/** Apart from those of the runs themselves, which may be on the same machine, or share its home directory. */
const lockDirOf = (dir: string): string => join(dir, '.relay')

/** The exit status. @throws RankzeroError LOCK_HELD: another relay has the directory. */
export async function runRelay(options: RelayOptions): Promise<number> {
  const { dir } = options.place
  const office = elect(lockDirOf(dir), 'relay')
  if (office === null) {
    throw new RankzeroError('LOCK_HELD', `another relay is using ${dir}`, 'give each relay its own --dir')
  }
  try {
    return await new Relay(options).work()
  } finally {
    office.release()
  }
}

class Relay {
  readonly #options: RelayOptions
  readonly #links = new Map<string, Link>()
  readonly #offsets = new Offsets()
  readonly #source: Source
  readonly #committed = new Map<number, bigint>()
  #items = 0
  #bytes = 0
  #strangers = 0
  #hasPending = false
  #stopped = false
  #failure: Error | null = null

  constructor(options: RelayOptions) {
    this.#options = options
    this.#source = options.open(`rankzero-relay-${idOf(options.place.dir)}`, {
      take: (message) => { this.#take(message) },
      hasRoom: () => this.#items < RELAY_ITEMS_MAX && this.#bytes < RELAY_BYTES_MAX,
    })
  }

  async work(): Promise<number> {
    const { stopped, untilEnd } = this.#options
    void stopped.then(() => { this.#stopped = true })
    this.#takeUp()
    this.#source.start().catch((error: unknown) => { this.#fail(error) })
    let isOver = false
    for (let waited = 0; !this.#stopped && this.#failure === null && !isOver; waited += RELAY_LOOK_MS) {
      await Promise.race([stopped, sleep(RELAY_LOOK_MS)])
      for (const [run, link] of this.#links) this.#tend(run, link)
      if (waited % RELAY_COMMIT_MS === 0) await this.#commit()
      isOver = untilEnd && this.#isQuiet() && await this.#source.isAtEnd() && this.#isQuiet()
    }
    await this.#commit()
    for (const link of this.#links.values()) link.close(!isOver)
    await Promise.race([this.#source.close(), sleep(RELAY_COMMIT_MS)])
    if (this.#failure !== null) throw this.#failure
    return this.#hasPending ? EXIT.pending : EXIT.ok
  }

  /** Runs that a relay before us has not brought to their end; the topic may have nothing more of them. */
  #takeUp(): void {
    for (const run of namesIn(this.#options.place.dir)) {
      const dir = join(this.#options.place.dir, run)
      if (readEndpoint(dir)?.meeting !== meetingOf(run) || readStatus(dir)?.state === 'ended') continue
      const link = this.#begin(run, 0, [])
      if (link !== null) link.isOver = true
    }
  }

  #tend(run: string, link: Link): void {
    link.tick()
    if (!link.isOver || !link.isDone) return
    this.#hasPending ||= hasPending(link.dir)
    link.close(false)
    this.#links.delete(run)
  }

  /** Nothing waits here, and no run goes on; but there were some. */
  #isQuiet(): boolean {
    return this.#items === 0 && this.#links.size === 0 && namesIn(this.#options.place.dir).length > 0
  }

  async #commit(): Promise<void> {
    const fresh = this.#offsets.all().filter(([partition, offset]) =>
      this.#committed.get(partition) !== offset)
    if (fresh.length === 0 || !await this.#source.commit(fresh)) return
    for (const [partition, offset] of fresh) this.#committed.set(partition, offset)
  }

  #take({ partition, offset, header, value }: TopicMessage): void {
    this.#offsets.read(partition, offset)
    const done = (): void => { this.#offsets.done(partition, offset) }
    const incoming = this.#read(header, value, `${partition}/${offset}`)
    if (incoming === null) return done()
    const { about, item } = incoming
    if (item === null) {
      const over = this.#links.get(servedAs(about))
      if (over !== undefined) over.isOver = true
      return done()
    }
    const link = this.#linkOf(about)
    // Without one, this relay ends, and has not read it.
    if (link === null) return
    this.#items++
    this.#bytes += item.bytes
    link.push({ ...item, done: () => {
      this.#items--
      this.#bytes -= item.bytes
      done()
    } })
  }

  /** Null: it is nothing that we could use. */
  #read(header: string | null, value: Uint8Array, place: string): Incoming | null {
    try {
      if (header === null) throw new Error(`missing header ${HEADER}`)
      return readMessage(header, value)
    } catch (error) {
      if (++this.#strangers === 1) {
        this.#options.report(`skipping message ${place} and others with the same error: ${messageOf(error)}`)
      }
      return null
    }
  }

  #linkOf(about: About): Link | null {
    const run = servedAs(about)
    const known = this.#links.get(run)
    if (known !== undefined) return known
    const { project, name, key } = about.session
    const said = Object.entries({ project: project === 'default' ? null : project, key,
      name: name === about.run ? null : name })
    return this.#begin(
      run, about.time, said.flatMap(([flag, value]) => value === null ? [] : [`--${flag}=${value}`]))
  }

  /** `said`: what its ledger knows as soon as there is one. */
  #begin(run: string, time: number, said: readonly string[]): Link | null {
    const { place, report } = this.#options
    const lockDir = lockDirOf(place.dir)
    const args = ['--end-timeout', `${OUTBOX_SYNC_MS}`, '--on-collision', 'rename', ...said]
    try {
      const link = new Link({
        place: { ...place, lockDirs: [lockDir], env: { ...place.env, RANKZERO_LOCK_DIR: lockDir } },
        lockDir, meeting: meetingOf(run), run, time, args, report,
      })
      this.#links.set(run, link)
      report(`run ${run} ${link.dir}`)
      return link
    } catch (error) {
      this.#fail(error)
      return null
    }
  }

  #fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(messageOf(error))
  }
}

/** Not that of the run itself. */
const meetingOf = (run: string): string => meetingOfRun(`relay ${run}`, process.getuid?.() ?? 0)

/** Of runs. */
const namesIn = (dir: string): string[] => readdirSync(dir).filter((name) => !name.startsWith('.'))

/** What has been read belongs to the directory: a relay with a new one begins where the topic does. */
function idOf(dir: string): string {
  const path = join(lockDirOf(dir), 'id.json')
  const known = readJson<{ id: string }>(path)
  if (known !== null) return known.id
  const id = randomBytes(8).toString('hex')
  writeJson(path, { id }, { durable: true })
  return id
}

const hasPending = (dir: string): boolean => (readStatus(dir)?.backends ?? [])
  .some(({ pending, assets }) => pending > 0 || (assets?.pending ?? 0) > 0)
