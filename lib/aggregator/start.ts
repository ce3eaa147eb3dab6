/** The start of an aggregator: it replays the ledger, claims the run key and opens the ledger for writing. */
import { isGuestDir } from '../base/bucket-dir.ts'
import { forwardClock, ToldClock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { hostName } from '../base/platform.ts'
import { setSegmentsAside } from '../indexer/staging.ts'
import { fullDiskIn } from '../ledger/full-disk.ts'
import { isNetwork, type Ledger } from '../ledger/index.ts'
import { Lifetime } from './lifetime.ts'
import { choicesOfNote, type TrackerChoices } from '../record/destination.ts'
import { secretsOf } from '../record/secret-names.ts'
import { withoutSecrets } from '../record/secrets.ts'
import { Session, type SessionNote } from '../session/index.ts'
import type { State } from '../state/index.ts'
import { Committer } from './commit.ts'
import { reportFailedStart } from './storage/disk-fault.ts'
import { KeyGuard } from './key-guard.ts'
import { createRun, type Fence, loadFor, type Served, takeFence } from './open.ts'
import type { AggregatorOptions } from './options.ts'
import { restore, type Restored } from './replay.ts'

/** A run whose election this process has won. Nothing has been written yet. */
export interface ReplayedRun extends Omit<Restored, 'won'> {
  election: Served
  options: AggregatorOptions
  lifetime: Lifetime
  session: Session
  guard: KeyGuard
  /** Never before the ledger's last entry: a clock that was set back must not stretch the waits of a run. */
  clock: () => number
  /** The source of `clock` for a relay's copy of a run. */
  relayClock: ToldClock | null
  openedAt: number
}

/** A run that only this process can write. */
export interface FencedRun extends ReplayedRun {
  ledger: Ledger
  fence: Fence
}

export interface OpenRun extends FencedRun {
  committer: Committer
  startedAt: number
  /** Other nodes may take part. */
  isMultiNode: boolean
}

export async function replayRun(options: AggregatorOptions, served: Served): Promise<ReplayedRun> {
  // Backends are given the guard before there is a session, and first ask it once there is one.
  const guard: KeyGuard = new KeyGuard(
    () => session,
    () => options.closing,
  )
  let started: Session | null = null
  const choices = (): TrackerChoices => choicesOfNote(started?.last ?? {})
  const loaded = await loadFor(options, served)
  const { won: election, ...restored } = await restore(options, served, loaded, guard, choices)
  const { state, latest, backends } = restored
  const { usual } = options
  const lifetime = new Lifetime(options.tell)
  const relayClock = options.time == null ? null : new ToldClock(Math.max(latest, options.time))
  const clock = relayClock?.now ?? forwardClock(latest)
  const session: Session = new Session(
    {
      ...options,
      ...election,
      job: options.job ?? election.meeting,
      project: options.project ?? usual.project ?? 'default',
      name: withoutSecrets(options.name ?? usual.name, secretsOf(process.env)) ?? election.run,
      domains: backends.flatMap(({ domain }) => domain ?? []),
      commit: (body) => new Promise((done) => void lifetime.emit('sessionNote', body, done)),
      elsewhere: election.uploader?.claim,
      isPassing: options.supervised ? undefined : passingTest(state),
      waiting: (holder) => options.tell({ waiting: holder }),
      unsure: (why) => {
        guard.changed(why, lifetime.log)
        lifetime.emit('keyInDoubt', why || null)
      },
    },
    'state' in state.session ? (state.session as unknown as SessionNote) : null,
  )
  started = session
  return { ...restored, election, options, lifetime, session, guard, clock, relayClock, openedAt: clock() }
}

/** Whether an ended run has been opened for late records, such as an exit status, and not for a resume. */
function passingTest({ session, roster }: State): () => boolean {
  const [hasEnded, before] = [session['state'] === 'ended', roster.list.length]
  return () => hasEnded && roster.list.slice(before).every(({ rank, isChild }) => rank === null || isChild)
}

/** Null if there is nothing to take over, or another aggregator works in the run directory. */
export async function claimRun(run: ReplayedRun): Promise<FencedRun | null> {
  const { options, session, election } = run
  if (options.adopt && session.state === 'ended') return null
  await election.uploader?.verify()
  await session.claim(isGuestDir(election.dir) ? null : (options.key ?? options.usual.key))
  if (election.ledger !== null) await election.uploader?.take(election.ledger)
  const ledger = election.ledger ?? createRun(election, options.lockDir)
  let fence: Fence | null = null
  try {
    fence = takeFence(election, ledger)
    return fence && { ...run, ledger, fence }
  } finally {
    if (fence === null) ledger.close()
  }
}

export function openForWriting(fenced: FencedRun): OpenRun {
  const { options, election, lifetime, ledger, state, clock, openedAt, chosen: backends } = fenced
  const { run, dir, meeting, apart, lockServers } = election
  lifetime.logInto(dir)
  options.remarks.forEach(lifetime.log)
  try {
    if (election.ledger === null) options.created?.(run, meeting)
  } catch (error) {
    lifetime.log(`a requeue of this Slurm job will start a new run: ${messageOf(error)}`)
  }
  const startedAt = Number(ledger.meta()['startedAt'] ?? openedAt)
  // The process that starts a successor need not know that ranks of other nodes are there.
  const isMultiNode = options.wide || ledger.meta()['wide'] === 'true'
  const meta = {
    run,
    meeting,
    startedAt,
    wide: isMultiNode,
    apart,
    backends,
    lockServers: lockServers?.urls ?? '',
  }
  for (const [key, value] of Object.entries(meta)) ledger.setMeta(key, String(value))
  const apply: State['apply'] = (entry, batch) => {
    state.apply(entry, batch)
    lifetime.emit('applied', entry, batch)
  }
  const committer = new Committer(
    ledger,
    apply,
    (why) => onFault(fenced, why || null),
    (why) => lifetime.leave(why),
  )
  committer.isPaced = isNetwork(dir) && !options.closing
  lifetime.on('sessionNote', (body, done) =>
    committer.push({ type: 'note', kind: 'session', body, at: clock() }, done),
  )
  return { ...fenced, committer, startedAt, isMultiNode }
}

function onFault({ lifetime, options, election }: FencedRun, fault: string | null): void {
  lifetime.log(
    fault === null
      ? 'the ledger is writable again'
      : `cannot write to the ledger: ${fault}; agents keep their data`,
  )
  lifetime.emit('fault', fault)
  if (fault === null || fullDiskIn(fault) === null || lifetime.isAnswered) return
  // The start continues when there is space again, but training must not wait for that.
  reportFailedStart(options, election, new Error(fault))
  lifetime.answer({ error: { code: 'LEDGER', message: fault, remedy: `free space in ${election.dir}` } })
}

/** The first entries of this aggregator: what it found missing, and its term. */
export function beginTerm({ options, election, lifetime, committer, fence, openedAt: at }: OpenRun): void {
  const { aside, gap, dir } = election
  if (aside !== null) {
    lifetime.log(`moved the unreadable ledger to ${aside.file}: ${aside.why}; starting a new ledger`)
    committer.push({ type: 'note', kind: 'aside', body: aside, at })
  }
  if (gap !== null) {
    // They may be the only copy of the missing points.
    setSegmentsAside(dir, `.incomplete-${at}`)
    committer.push({ type: 'note', kind: 'gap', body: gap, at })
  }
  const body = { term: fence.term, host: hostName(), supervised: options.supervised }
  committer.push({ type: 'note', kind: 'term', body, at })
}
