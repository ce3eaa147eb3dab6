/** Builds what works on an open run, and connects it to the ledger's events. */
import { Outboxes } from '../delivery/index.ts'
import { storageOf } from '../delivery/uploads.ts'
import { fullDiskIn } from '../ledger/full-disk.ts'
import { EndWatch } from './end-watch.ts'
import { Intake } from './intake.ts'
import { Naming } from './selection/naming.ts'
import { NodeFiles } from './artifacts/node-files.ts'
import { Parts, reportOf } from './parts.ts'
import { ReplayReporter } from './replay.ts'
import { Reporter } from './status/reporter.ts'
import type { OpenRun } from './start.ts'
import { prepareUploads } from './storage/storage.ts'

export interface ServedRun extends OpenRun {
  /** Admits the batches of agents, each exactly once. */
  intake: Intake
  /** Deliver closed rows to the backends. */
  outboxes: Outboxes
  parts: Parts
  naming: Naming
  status: Reporter
  end: EndWatch
  /** How far the outboxes have replayed, for `sync`. */
  progress: ReplayReporter
}

export function withServices(open: OpenRun): ServedRun {
  const { options, election, lifetime, state, session, clock, ledger, committer, startedAt } = open
  const [{ run, dir, meeting, apart, uploader }, { term }] = [election, open.fence]
  const uploaded = (): number => storageOf(outboxes)?.bytes ?? 0
  const files = new NodeFiles(
    { dir, state, ledger, uploaded, log: lifetime.log },
    reportOf(options, meeting, 'nodes'),
  )
  prepareUploads(open)
  const outboxes = new Outboxes(open.backends, {
    ledger,
    state,
    report: lifetime.log,
    closing: options.closing,
    held: open.guard.held,
    noticed: () => lifetime.emit('deliveryChanged'),
    isOnItsWay: (asset) => files.isInTransit(asset),
    expectsFiles: () => files.isBusy || uploader?.numbers.isBusy === true,
    barrier: () => committer.settled(),
    // A client that reads that the run has ended stops waiting, so that comes after the last upload.
    writeStatus: () => session.state !== 'ended' && status.write(),
    commit: (body, done) => committer.push({ type: 'note', kind: 'outbox', body, at: clock() }, done),
  })
  const shared = { run, dir, meeting, term, files }
  const context = { ...open, ...shared, outboxes, uploader, report: lifetime.log }
  const parts = new Parts(options, { ...context, status: () => status.current() })
  const [naming, end] = [new Naming(open), new EndWatch(open)]
  const intake = new Intake(
    {
      ...shared,
      apart,
      startedAt,
      ledger: ledger.id,
      answers: parts.answers,
      stops: parts.stops,
      forking: parts.forking,
      matching: parts.matching,
      diagnosis: parts.diagnosis,
      key: () => session.last.key,
      state: () => session.state,
      open: () => session.state === 'live' || session.state === 'refused',
      tell: (time) => open.relayClock?.tell(time),
      requestEnd: (endAfter) => end.request(endAfter),
      onMixedReleases: (warning) => lifetime.emit('mixedReleases', warning),
    },
    state,
    committer,
    lifetime.log,
  )
  const status: Reporter = new Reporter(open, { intake, outboxes, parts, naming, files })
  const progress = new ReplayReporter(options, election)
  return subscribed({ ...open, intake, outboxes, parts, naming, status, end, progress })
}

function subscribed(run: ServedRun): ServedRun {
  const { lifetime, parts, status, end, outboxes } = run
  lifetime.on('applied', (entry, batch) => {
    parts.applied(entry, batch)
    status.changed()
    end.applied(entry)
  })
  lifetime.on('fault', (why) => {
    status.fault = why
    status.changed()
    if (fullDiskIn(why) !== null) parts.diskFull()
  })
  lifetime.on('deliveryChanged', () => {
    status.changed()
    parts.announceDelivery()
  })
  lifetime.on('mixedReleases', () => status.changed())
  lifetime.on('keyInDoubt', (why) => {
    if (why !== null) outboxes.interrupt(why)
  })
  return run
}
