import { pollEvery, wallMs } from '../base/clock.ts'
import { hostName } from '../base/platform.ts'
import {
  ApartMark, bootId, createJournal, newInstanceId, openReader, pidNamespace, procStart, type JournalReader,
  type JournalWriter,
} from '../journal/index.ts'
import { HEADER } from '../journal/format.ts'
import { LOGGER_TICK_MS } from '../logger/limits.ts'
import { SUPERVISOR_RING_BYTES } from './limits.ts'
import { headCandidates, isPodSource, type Identity } from '../rank/index.ts'
import { DEFAULT_ROLE, Kind, type SupervisorEvent } from '../record/index.ts'

/** As the launcher above us gave them; it is named where COMMAND is one of its ranks. */
export type Sizes = Pick<Identity, 'worldSize' | 'localWorldSize'> & Partial<Pick<Identity, 'launcher'>>

export interface EventLogOptions {
  env: NodeJS.ProcessEnv
  run: string | null
  meeting: string
  /** Meeting id of the job's first run. */
  job: string
  dir: string
  cli: readonly string[]
  nproc: number | null
  overflowCap: number
  guest: boolean
  /** What our ranks say of their launch, where a next job may have the same meeting. */
  launch: string | null
  /** Host that has the head, when it is not this one. */
  head: string | null
  /** See `JobPlace`. */
  rendezvous?: string | undefined
  /** See `Origin`. */
  leadsTo?: string
  supervisors: number
  sizes: Sizes
  jobRole?: string
}

export type RunLog = Pick<EventLog, 'note' | 'end' | 'beat' | 'stopMark'>

const SEVERAL_NODES = { worldSize: 2, localWorldSize: 1 }

/** The supervisor's own journal: what it saw goes the road that every rank's values go. */
export class EventLog {
  private readonly journal: JournalWriter
  private readonly stopTicks: () => void
  /** What is read after the end, when the agent may have removed the files. */
  private closed: JournalReader | null = null
  private readonly mark = new ApartMark()

  /** @throws RankzeroError JOURNAL when no place takes a journal. */
  constructor(o: EventLogOptions) {
    const now = wallMs()
    this.journal = createJournal({
      origin: {
        instance: newInstanceId(), meeting: o.meeting, run: o.run, role: 'supervisor',
        ...(o.job === o.meeting ? {} : { job: o.job }),
        ...(o.jobRole === undefined || o.jobRole === DEFAULT_ROLE ? {} : { jobRole: o.jobRole }),
        rank: -1, worldSize: o.nproc ?? 1, localRank: -1, localWorldSize: o.nproc,
        node: hostName(), bootId: bootId(), pidns: pidNamespace(),
        pid: process.pid, procStart: procStart(process.pid),
        startedAt: now, dir: o.dir, cli: JSON.stringify(o.cli),
        ...(o.launch === null ? {} : { launch: o.launch }),
        ...(o.guest ? { guest: true as const } : {}), supervisors: o.supervisors,
        ...(o.leadsTo === undefined ? {} : { leadsTo: o.leadsTo }),
        ...(isPodSource(o.sizes.launcher) ? { pod: true as const } : {}),
        // Ranks that never call init() have no journal that could name this host.
        ...o.rendezvous && headCandidates({ MASTER_ADDR: o.rendezvous }, SEVERAL_NODES),
        ...headCandidates(o.head === null ? o.env : { ...o.env, RANKZERO_HEAD: o.head }, o.sizes),
      },
      env: o.env, overflowCap: o.overflowCap, localWorldSize: o.nproc ?? 1, ringBytes: SUPERVISOR_RING_BYTES,
    })
    this.journal.payload(Kind.open, { source: 'supervisor' }, now)
    this.mark.hold(this.journal.path)
    this.stopTicks = pollEvery(() => LOGGER_TICK_MS, () => this.journal.tick(wallMs()))
  }

  note(event: SupervisorEvent, at: number = wallMs()): void {
    this.journal.payload(Kind.event, event, at)
  }

  /** Null until the agent knows it. */
  runId(): string | null {
    return this.closed === null ? this.journal.runId() : this.closed.runId()
  }

  /** This pod found no other of its job: the run is its own. */
  isApart(): boolean {
    return this.mark.isSet
  }

  /** The aggregator's `StopMark`, also after the end. */
  stopMark(): number {
    return this.mark.byteAt(HEADER.stop)
  }

  /** Wall clock of the agent's last sign of life, 0 before the first. */
  beat(): number {
    return this.journal.beat()
  }

  end(exit: number): void {
    this.stopTicks()
    this.journal.payload(Kind.end, { exit, logged: 0, refused: 0 }, wallMs())
    this.journal.tick(wallMs())
    this.closed = openReader(this.journal.path)
    this.journal.close()
  }
}
