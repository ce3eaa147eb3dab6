/**
 * Agent, the journals of its job on this node: found once, and handed to who delivers their run.
 *
 * In: the directories of journals. Out: readers of those of one run, oldest first.
 * Invariants: journals of other jobs, and of other nodes that share a directory, are not touched; a damaged
 * one is told once and left where it is.
 */
import { dirname } from 'node:path'
import { wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { hostName } from '../base/platform.ts'
import {
  isStandby, listJournals, listStandbys, openReader, procStart, type JournalReader, type Standby,
} from '../journal/index.ts'
import { QUIET_DISK_SCAN_MS, SCAN_INTERVAL_MS } from './limits.ts'
import type { Origin } from '../record/index.ts'
import type { Notes } from './notes.ts'

export interface ArrivalsOptions {
  /** Shared memory first, then the pending directories. */
  directories: readonly string[]
  /** Meeting id of the job's first run; its later runs name it (Origin.job). */
  job: string
  /** For `sync`, once the job is over. */
  everyNode?: boolean
  now: () => number
}

export class Arrivals {
  /** Told of each look that finds journals of a run while nobody has taken them. */
  onWaiting: (meeting: string) => void = () => {}
  readonly #options: ArrivalsOptions
  /**
   * Paths that were looked into; names have a random instance id, so a path never comes to mean something
   * else.
   */
  #seen = new Set<string>()
  readonly #waiting = new Map<string, JournalReader[]>()
  readonly #supervisors = new Map<string, Origin>()
  #lookedAt = -Infinity
  #lookedFor = ''
  #onDisk: { at: number; paths: string[] } = { at: -Infinity, paths: [] }
  #standbys: { at: number; all: Standby[] } = { at: -Infinity, all: [] }

  constructor(options: ArrivalsOptions) {
    this.#options = options
  }

  /** Readers of the journals of a run that nobody has taken yet. `isQuiet`: see `look`. */
  take(meeting: string, notes: Notes, isQuiet = false): JournalReader[] {
    const now = this.#options.now()
    // One look at the directories serves all runs.
    if (meeting === this.#lookedFor || now - this.#lookedAt >= SCAN_INTERVAL_MS / 2) {
      this.#lookedAt = now
      this.#lookedFor = meeting
      this.look(notes, isQuiet)
    }
    const found = this.#waiting.get(meeting) ?? []
    this.#waiting.delete(meeting)
    // A connected agent announces each at once, and the run takes that for the order of the launches.
    // Standby journals stay behind their parents.
    return found.sort((a, b) =>
      Number(isStandby(a.path)) - Number(isStandby(b.path)) || a.origin.startedAt - b.origin.startedAt)
  }

  /**
   * Whether journals wait that were not there at the last look.
   * @param isQuiet The directories on disk, which may be shared, are listed only every QUIET_DISK_SCAN_MS.
   */
  look(notes: Notes, isQuiet = false): boolean {
    const [{ directories }, now] = [this.#options, this.#options.now()]
    const list = (directory: string): string[] => listJournals(directory, (why) => notes.once(why))
    const inMemory = directories.slice(0, 1).flatMap(list)
    if (!isQuiet || now - this.#onDisk.at >= QUIET_DISK_SCAN_MS) {
      this.#onDisk = { at: now, paths: directories.slice(1).flatMap(list) }
    }
    const paths = [...inMemory, ...this.#onDisk.paths]
    const fresh = paths.filter((path) => !this.#seen.has(path))
    this.#seen = new Set(paths)
    for (const path of fresh) this.#open(path, notes)
    for (const meeting of this.waiting()) if (this.#waiting.has(meeting)) this.onWaiting(meeting)
    // Without a heartbeat, the owner of a journal that waits for its turn would start another agent.
    for (const reader of [...this.#waiting.values()].flat()) orElse(undefined, () => reader.beat(wallMs()))
    return this.#waiting.size > 0
  }

  /** Whether `parent` has a standby journal that is still to be taken, or that `isJoining`. */
  hasStandby(parent: Origin, now: number, isJoining: (instance: string) => boolean): boolean {
    // The last scan may precede the parent's death. One listing serves all ranks that end in a round.
    if (this.#standbys.at !== now) {
      this.#standbys = { at: now, all: this.#options.directories.flatMap(listStandbys) }
    }
    const waiting = this.#waiting.get(parent.meeting) ?? []
    return this.#standbys.all.filter((one) => one.parent === parent.instance).some(({ path, instance }) =>
      !this.#seen.has(path) || waiting.some((reader) => reader.path === path) || isJoining(instance))
  }

  /** The runs with journals that nobody has taken, oldest first. */
  waiting(): string[] {
    const startOf = (meeting: string): number => this.#waiting.get(meeting)?.[0]?.origin.startedAt ?? 0
    return [...this.#waiting.keys()].sort((a, b) => startOf(a) - startOf(b))
  }

  /** Whether a rank still writes one of them. */
  isLogging(meeting: string): boolean {
    return (this.#waiting.get(meeting) ?? []).some((reader) =>
      reader.origin.role === 'worker' && orElse(true, () => !reader.isClosing() && reader.ownerAlive()))
  }

  /** The parent of the run directories that the lowest waiting rank has asked for. */
  dirOf(meeting: string): string | undefined {
    return this.#waiting.get(meeting)?.toSorted((a, b) => a.origin.rank - b.origin.rank)[0]?.origin.dir
  }

  get wasSupervised(): boolean {
    return this.#supervisors.size > 0
  }

  /** Whether a supervisor of this job lives on this node: it says what becomes of the ranks. */
  get supervised(): boolean {
    return [...this.#supervisors.values()].some(({ pid, procStart: start }) => procStart(pid) === start)
  }

  close(): void {
    for (const reader of [...this.#waiting.values()].flat()) reader.close()
    this.#waiting.clear()
  }

  #open(path: string, notes: Notes): void {
    const { job, directories, everyNode } = this.#options
    try {
      const reader = openReader(path, directories)
      const { origin } = reader
      // Shared memory is this machine's, so another name there may be one that it had before.
      const isHere = origin.node === hostName() || (everyNode === true && dirname(path) === directories[0])
      if (!isHere || (origin.job ?? origin.meeting) !== job && origin.meeting !== job) {
        return reader.close()
      }
      if (origin.role === 'supervisor') this.#supervisors.set(`${origin.pid} ${origin.procStart}`, origin)
      const waiting = this.#waiting.get(origin.meeting)
      if (waiting === undefined) this.#waiting.set(origin.meeting, [reader])
      else waiting.push(reader)
    } catch (error) {
      // Renamed into sight when whole and removed when delivered: what is gone again was another agent's
      // business.
      if (listed(path)) notes.once(`${messageOf(error)}; the file remains at ${path}`)
    }
  }
}

/** A damaged journal is reported by the shift that takes it. */
function orElse<T>(otherwise: T, use: () => T): T {
  try {
    return use()
  } catch {
    return otherwise
  }
}

const listed = (path: string): boolean => listJournals(path.slice(0, path.lastIndexOf('/'))).includes(path)
