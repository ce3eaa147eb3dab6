/**
 * The probes of one run on this node: finds them, turns their files into observations for heartbeats, and
 * removes the files of dead ones. Nothing here throws, so that a damaged probe cannot stop the delivery of
 * metrics.
 */
import { existsSync, statSync } from 'node:fs'
import { wallMs } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import type { ProbeReply } from '../../record/diagnosis.ts'
import type { Origin } from '../../record/index.ts'
import type { WireObservation } from '../../wire/index.ts'
import type { Notes } from '../notes.ts'
import {
  areSiblings,
  identityPath,
  isInFirstRun,
  listProbes,
  presenceOf,
  readHeader,
  removeProbe,
  type ProbeHeader,
} from './identity.ts'
import { ABANDONED_AFTER_MS, DEAD_PROBES_MAX, HEARTBEAT_CHARS_MAX, LIVE_PROBES_MAX } from './limits.ts'
import { Probe, readCounters, type GpuUser } from './probe.ts'

export interface ProbesOptions {
  /** The shared-memory directory. */
  shm: string
  meeting: string
  /** On a peer, the rendezvous ID that the ranks of the head node have. */
  head?: () => string
  node: string
  notes: Notes
  /** The supervisors and loggers of the run on this node. */
  owners: () => Origin[]
}

export class Probes {
  readonly #options: ProbesOptions
  /** By directory, oldest first. */
  readonly #probes = new Map<string, Probe>()
  /** The version of identity.json that was last read, for every directory that exists. */
  #versions = new Map<string, string>()
  /** What it said, and when it was written. */
  readonly #headers = new Map<string, [ProbeHeader, changedAt: number]>()

  constructor(options: ProbesOptions) {
    this.#options = options
  }

  /** Whether the aggregator lacks a record, or the end of a process. */
  get hasNews(): boolean {
    return this.#reported().some(
      (probe) => probe.records.hasUnsent || (probe.isOver && probe.end === 'unsent'),
    )
  }

  gpuUsers(): GpuUser[] {
    return [...this.#probes.values()].flatMap(({ isOver, gpuUser }) => (isOver ? [] : (gpuUser ?? [])))
  }

  /** Brings all probes up to date. */
  read(): void {
    const [known, changed] = [this.#versions, new Set<string>()]
    this.#versions = new Map()
    for (const directory of listProbes(this.#options.shm)) {
      this.#attempt(directory, () => {
        const { ino, mtimeMs } = statSync(identityPath(directory))
        this.#versions.set(directory, `${ino} ${mtimeMs}`)
        if (known.get(directory) === this.#versions.get(directory)) return
        this.#headers.set(directory, [readHeader(directory), mtimeMs])
        changed.add(directory)
      })
    }
    for (const directory of known.keys()) if (!this.#versions.has(directory)) this.#headers.delete(directory)
    for (const [directory, [header, changedAt]] of changed.size > 0 ? this.#headers : []) {
      this.#attempt(directory, () => {
        const hasMoved = this.#followLaunch(directory, header)
        if (hasMoved || changed.has(directory)) this.#identify(directory, header, changedAt)
      })
    }
    for (const probe of this.#probes.values()) {
      if (probe.isOver) continue
      this.#attempt(probe.directory, () => probe.read())
      if (!this.#versions.has(probe.directory) && !existsSync(probe.directory)) probe.vanished()
    }
    this.#withdrawWrappers()
    const over = [...this.#probes.values()].filter((probe) => probe.isOver && probe.end !== 'unsent')
    for (const probe of over.slice(0, -DEAD_PROBES_MAX)) this.#forget(probe)
  }

  /** For the next heartbeat. If it cannot be sent, call `rewind`. */
  observations(): WireObservation[] {
    let chars = HEARTBEAT_CHARS_MAX
    // A wrapper gives up its rank before its child takes it, and a restart comes after what it replaces.
    const order = (a: Probe, b: Probe): number =>
      Number(b.isWithdrawn) - Number(a.isWithdrawn) ||
      a.header.identity.startedAt - b.header.identity.startedAt
    return this.#reported()
      .sort(order)
      .map((probe) => {
        const observation = probe.observation(chars)
        for (const [, json] of observation.records) chars -= json.length
        return probe.encoder.encode(observation)
      })
  }

  replied(replies: readonly ProbeReply[]): void {
    const byId = new Map([...this.#probes.values()].map((probe) => [probe.header.identity.id, probe]))
    for (const { id, checked, revision, actions = [] } of replies) {
      const probe = byId.get(id)
      if (probe === undefined) continue
      probe.records.checked(checked)
      if (!probe.encoder.confirm(revision)) probe.records.rewind()
      if (!probe.isOver)
        for (const action of actions) this.#attempt(probe.directory, () => probe.request(action))
      if (probe.end !== 'sent' || !probe.records.isChecked) continue
      probe.end = 'received'
      if (probe.presence.alive === false) removeProbe(probe.directory)
    }
  }

  /** The connection is new, or has refused a heartbeat: the aggregator may know nothing. */
  rewind(): void {
    for (const probe of this.#probes.values()) {
      probe.records.rewind()
      probe.encoder.reset()
      probe.end = 'unsent'
    }
  }

  /** A process that may be dead is left out: the aggregator takes it for unknown instead of stuck. */
  #reported(): Probe[] {
    return [...this.#probes.values()].filter((probe) =>
      probe.isOver ? probe.end !== 'received' : probe.presence.alive === true || probe.records.hasUnsent,
    )
  }

  /** A rank that has not called `init()` belongs to the run that another rank of its launch has begun. */
  #followLaunch(directory: string, header: ProbeHeader): boolean {
    if (header.identity.journal !== undefined || !isInFirstRun(header)) return false
    const isAlive = (path: string, one: ProbeHeader): boolean => presenceOf(path, one).alive !== false
    const [, [leader] = []] =
      [...this.#headers].find(
        ([path, [other]]) =>
          !isInFirstRun(other) &&
          other.isFirstRun &&
          areSiblings(header, other) &&
          (isAlive(path, other) || !isAlive(directory, header)),
      ) ?? []
    if (leader === undefined) return false
    header.meeting = leader.meeting
    header.identity = { ...header.identity, start: leader.identity.start }
    return true
  }

  #identify(directory: string, header: ProbeHeader, changedAt: number): void {
    const { meeting, node, notes } = this.#options
    const known = this.#probes.get(directory)
    if (header.identity.host !== node) return
    header.identity.start &&= header.identity.start.replace(meeting, this.#options.head?.() ?? meeting)
    if (header.meeting !== meeting && known !== undefined) known.isWithdrawn = true
    else if (header.meeting !== meeting || (known === undefined && this.#isLeftOver(directory, header))) {
      const isOld = wallMs() - statSync(directory).mtimeMs > ABANDONED_AFTER_MS
      if (isOld && presenceOf(directory, header).alive === false) removeProbe(directory)
    } else if (known !== undefined) known.header = header
    else if ([...this.#probes.values()].filter((probe) => !probe.isOver).length >= LIVE_PROBES_MAX) {
      notes.once(`this node has more than ${LIVE_PROBES_MAX} ranks; further ones are not diagnosed`)
    } else {
      const since = header.meeting === header.job || header.isFirstRun ? 0 : Math.floor(changedAt)
      this.#probes.set(directory, new Probe(directory, header, since))
    }
  }

  /** A dead process of an earlier job that had the same rendezvous ID. */
  #isLeftOver(directory: string, header: ProbeHeader): boolean {
    const { journal, startedAt } = header.identity
    if (header.meeting !== header.job && journal === undefined) return false
    const isOfThisJob = (owner: Origin): boolean => owner.instance === journal || owner.startedAt <= startedAt
    return !this.#options.owners().some(isOfThisJob) && presenceOf(directory, header).alive === false
  }

  /** Of two live processes with one rank in one job, the earlier has only started the later. */
  #withdrawWrappers(): void {
    const newest = new Map<string, Probe>()
    const live = [...this.#probes.values()].filter((probe) => !probe.isOver)
    for (const probe of live.sort((a, b) => b.header.identity.startedAt - a.header.identity.startedAt)) {
      const { role, rank, worldSize, start } = probe.header.identity
      const key = JSON.stringify([role, rank, worldSize, start])
      if (worldSize > 1 && newest.has(key) && probe.isIdle) probe.isWithdrawn = true
      else newest.set(key, probe)
    }
  }

  #forget(probe: Probe): void {
    this.#probes.delete(probe.directory)
    if (probe.presence.alive === false) removeProbe(probe.directory)
  }

  #attempt(directory: string, act: () => void): void {
    try {
      act()
    } catch (error) {
      if (!existsSync(directory)) return
      const why = messageOf(error).replaceAll(/\s+/g, ' ')
      this.#options.notes.once(`cannot read the probe ${directory}, so its findings may be missing: ${why}`)
    }
  }
}

/** When the agent leaves: removes the files of its job's processes that are dead or about to exit. */
export function removeEndedProbes(shm: string, job: string, node: string): void {
  for (const directory of listProbes(shm)) {
    try {
      const header = readHeader(directory)
      if (header.identity.host !== node || (header.job !== job && header.meeting !== job)) continue
      const isDead = presenceOf(directory, header).alive === false
      if (isDead || readCounters(directory, header.counters)['exited'] === 1) removeProbe(directory)
    } catch {
      // Gone already, or not written by this version.
    }
  }
}
