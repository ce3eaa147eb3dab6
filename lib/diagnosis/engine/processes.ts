/** The newest observation of every probed process, grouped into launches. Soft state. Pure. */
import { slackOf } from '../../base/cadence.ts'
import type { Observation, ProbeIdentity, ProbeRecord } from '../../record/diagnosis.ts'
import { indexAlong, PIPELINE_DIMENSION } from '../../record/mesh.ts'
import type { Launch, ObservedProcess } from '../types.ts'
import {
  LAUNCH_JOIN_MS,
  LAUNCH_SPREAD_MS,
  LAUNCHES_KEPT,
  LAUNCHES_MAX,
  PROCESS_SILENT_MS,
  PROCESSES_KEPT,
  RECORD_TYPES_MAX,
  RECORDS_PER_CHECK_MAX,
} from './limits.ts'

/** What the ledger keeps of a launch, so that its ID survives a restart of the aggregator. */
export interface StoredLaunch {
  id: string
  key: string
  startedAt: number
}

interface Tracked {
  view: ObservedProcess & { records: ProbeRecord[]; latest: Map<string, { record: ProbeRecord; at: number }> }
  /** As last observed. Compact observations share one object, which spares comparing its fields. */
  identity: ProbeIdentity | null
  /** The number after the last record that has arrived, and after the last one that detectors have seen. */
  received: number
  checked: number
}

interface Group extends StoredLaunch {
  byRank: Map<number, ObservedProcess>
  /** Null after a process has joined or changed its stage. */
  view: Launch | null
}

/** Only processes with equal keys can share a launch. A process without peers has one to itself. */
const keyOf = ({ role, worldSize, start = '' }: ProbeIdentity): string =>
  worldSize > 1 ? `${role} ${worldSize} ${start}` : ''

const isSamePlace = (a: ProbeIdentity, b: ProbeIdentity): boolean =>
  a.role === b.role && a.rank === b.rank && keyOf(a) === keyOf(b)

export class Processes {
  readonly #tracked = new Map<string, Tracked>()
  readonly #groups: Group[]
  readonly #openedAt: number
  /** IDs of the launches in which some process has gone on to another run. */
  readonly #left = new Set<string>()

  /**
   * @param stored `storedLaunches()` of the previous aggregator.
   * @param openedAt When this aggregator started.
   */
  constructor(stored: readonly StoredLaunch[], openedAt: number) {
    this.#groups = stored.map((launch) => ({ ...launch, byRank: new Map(), view: null }))
    this.#openedAt = openedAt
  }

  get isEmpty(): boolean {
    return this.#tracked.size === 0
  }

  get(id: string): ObservedProcess | undefined {
    return this.#tracked.get(id)?.view
  }

  /**
   * @param clockOffsetMs The aggregator's clock minus that of the process's host.
   * @returns The number below which the agent may forget the process's records.
   */
  observe(observation: Observation, now: number, clockOffsetMs = 0): number {
    const { identity, alive, counters, os, records } = observation
    const known = this.#tracked.get(identity.id)
    // Until `init()`, a probe knows only what the environment says.
    const hasMoved = known !== undefined && known.identity !== identity && !isSamePlace(known.view, identity)
    if (known !== undefined && (hasMoved || observation.withdrawn === true)) this.#remove(known.view)
    if (observation.withdrawn === true) return (records.at(-1)?.[0] ?? -1) + 1
    const tracked = this.#tracked.get(identity.id) ?? this.#add(identity, now, clockOffsetMs)
    const { view } = tracked
    if (counters['left'] === 1) this.#left.add(view.launch)
    // A rank that never calls `init()` cannot tell when the next run begins, so the others tell for it.
    if (this.#left.has(view.launch) && counters['logging'] !== 1) {
      view.counters = { ...view.counters, exited: 1, left: 1 }
      Object.assign(view, { alive: false, diedAt: view.diedAt ?? now })
      return (records.at(-1)?.[0] ?? -1) + 1
    }
    if (tracked.identity !== identity) {
      this.#place(view, indexAlong(identity, [PIPELINE_DIMENSION]) ?? 0)
      Object.assign(view, (tracked.identity = identity))
    }
    view.alive = alive
    view.counters = counters
    view.os = os
    view.clockOffsetMs = clockOffsetMs
    view.observedAt = now
    view.diedAt = alive ? null : (view.diedAt ?? now)
    for (const [number, json] of records) {
      if (number < tracked.received) continue
      tracked.received = number + 1
      const record = parseRecord(json)
      if (record === null) continue
      if (view.records.push(record) > RECORDS_PER_CHECK_MAX) view.records.shift()
      if (view.latest.size < RECORD_TYPES_MAX || view.latest.has(record.type)) {
        view.latest.set(record.type, { record, at: now })
      }
    }
    return tracked.checked
  }

  /** Oldest first. */
  launches(now: number): Launch[] {
    for (const { view } of this.#tracked.values()) {
      view.silent = view.alive && now - view.observedAt >= PROCESS_SILENT_MS * slackOf(view.worldSize)
    }
    return this.#groups.filter(({ byRank }) => byRank.size > 0).map((group) => (group.view ??= viewOf(group)))
  }

  /** The detectors have seen all records so far. */
  checked(): void {
    for (const tracked of this.#tracked.values()) {
      tracked.checked = tracked.received
      if (tracked.view.records.length > 0) tracked.view.records = []
    }
  }

  storedLaunches(): StoredLaunch[] {
    return this.#groups
      .filter(({ key }) => key !== '')
      .map(({ id, key, startedAt }) => ({ id, key, startedAt }))
  }

  #add(identity: ProbeIdentity, now: number, clockOffsetMs: number): Tracked {
    const startedAt = identity.startedAt + clockOffsetMs
    const group = this.#groupFor(identity, startedAt) ?? this.#newGroup(identity, startedAt, now)
    // After a spread, V8 would give each view a shape of its own, which slows down every detector.
    const fresh: Omit<Tracked['view'], keyof ProbeIdentity> = {
      launch: group.id,
      stage: 0,
      alive: true,
      silent: false,
      observedAt: now,
      diedAt: null,
      clockOffsetMs,
      counters: {},
      os: {},
      records: [],
      latest: new Map(),
    }
    const view = Object.assign(fresh, identity)
    group.byRank.set(identity.rank, view)
    group.view = null
    const tracked = { view, identity: null, received: 0, checked: 0 }
    this.#tracked.set(identity.id, tracked)
    return tracked
  }

  #remove({ id, rank, launch }: ObservedProcess): void {
    const index = this.#groups.findIndex((group) => group.id === launch)
    const group = this.#groups[index]!
    this.#tracked.delete(id)
    group.byRank.delete(rank)
    group.view = null
    if (group.byRank.size === 0) this.#forget(index)
  }

  /** A script declares its mesh after it has started. */
  #place(view: ObservedProcess, stage: number): void {
    if (stage === view.stage) return
    view.stage = stage
    this.#groups.find(({ id }) => id === view.launch)!.view = null
  }

  /** Of the launches that lack this rank, the one that started at the most similar time. */
  #groupFor(identity: ProbeIdentity, startedAt: number): Group | undefined {
    const distance = (group: Group): number => Math.abs(group.startedAt - startedAt)
    const isOpen = (group: Group): boolean => {
      if (group.byRank.size === 0) return startedAt < this.#openedAt && distance(group) <= LAUNCH_SPREAD_MS
      return !group.byRank.has(identity.rank) && !isOver(group, startedAt - LAUNCH_JOIN_MS)
    }
    const key = keyOf(identity)
    if (key === '') return undefined
    const open = this.#groups.filter((group) => group.key === key && isOpen(group))
    return open.sort((a, b) => distance(a) - distance(b))[0]
  }

  #newGroup(identity: ProbeIdentity, startedAt: number, now: number): Group {
    while (this.#isFull && this.#forgetOne(now));
    let id = identity.id
    // A process that has moved may have named the launch that it left.
    while (this.#groups.some((group) => group.id === id)) id += '+'
    const group = { id, key: keyOf(identity), startedAt, byRank: new Map(), view: null }
    this.#groups.push(group)
    this.#groups.sort((a, b) => a.startedAt - b.startedAt)
    return group
  }

  get #isFull(): boolean {
    const { length } = this.#groups
    return length >= LAUNCHES_MAX || (length >= LAUNCHES_KEPT && this.#tracked.size > PROCESSES_KEPT)
  }

  #forgetOne(now: number): boolean {
    const index = this.#groups.findIndex((group) => isOver(group, now - PROCESS_SILENT_MS))
    if (index < 0) return false
    this.#forget(index)
    return true
  }

  #forget(index: number): void {
    const group = this.#groups.splice(index, 1)[0]!
    for (const { id } of group.byRank.values()) this.#tracked.delete(id)
    this.#left.delete(group.id)
  }
}

/** None of its processes has been seen alive since `time`. */
function isOver({ byRank }: Group, time: number): boolean {
  for (const { diedAt, observedAt } of byRank.values()) if ((diedAt ?? observedAt) >= time) return false
  return true
}

function viewOf({ id, byRank }: Group): Launch {
  const processes = [...byRank.values()].sort((a, b) => a.rank - b.rank)
  const { role, worldSize } = processes[0]!
  const numbers = [...new Set(processes.map(({ stage }) => stage))].sort((a, b) => a - b)
  const stages = numbers.map((number) => processes.filter(({ stage }) => stage === number))
  return { id, role, worldSize, processes, stages }
}

/** Null unless `json` is an object with a `type`. */
export function parseRecord(json: string): ProbeRecord | null {
  try {
    const record = JSON.parse(json) as Partial<ProbeRecord> | null
    return typeof record?.type === 'string' ? (record as ProbeRecord) : null
  } catch {
    return null
  }
}
