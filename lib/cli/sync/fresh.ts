/**
 * `sync --backend NAME --fresh`: sends what survives of an ended run to a new run in a tracker.
 *
 * The run itself is only read. The progress is in a ledger of its own, which is removed once all has arrived.
 */
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import {
  keysOf,
  lazySettings,
  loadDrivers,
  readChosen,
  writeChosen,
  type Backend,
} from '../../backend/index.ts'
import { withDeferred } from '../../backend/blocked.ts'
import { openBackends } from '../../backend/open.ts'
import { present } from '../../base/assert.ts'
import { wallMs } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { resolveKeys } from '../../config/keys.ts'
import { Outboxes } from '../../delivery/index.ts'
import { OUTBOX_SYNC_MS } from '../../delivery/limits.ts'
import { openLedger, tryLock, type Ledger } from '../../ledger/index.ts'
import { upTo } from '../../ledger/prefix.ts'
import { ledgerPath } from '../../ledger/run-paths.ts'
import { fencePath } from '../../lock/meeting.ts'
import { HistoryReader } from '../../query/history.ts'
import { openToRead } from '../../query/index.ts'
import { omissionsAt } from '../../query/status/omissions.ts'
import { LedgerStatus } from '../../query/status/status-of-ledger.ts'
import { readSurvivingRows } from '../../query/streams/surviving-rows.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { choicesOfNote } from '../../record/destination.ts'
import type { Omission } from '../../record/omissions.ts'
import { redactDocument } from '../../record/redaction.ts'
import { runIdOf } from '../../record/run-id.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { applyNote, type OutboxNote } from '../../state/accounting/delivered.ts'
import type { State } from '../../state/index.ts'
import { commandSources } from '../options/sources.ts'

export interface FreshCopy {
  backend: string
  /** The run ID that the tracker knows the copy by. */
  run: string
  /** Its URL or path, where known. */
  link: string | null
  complete: boolean
  omissions: Omission[]
  error?: string
}

/** @throws RankzeroError `LOCK_HELD` if another call is sending the same copy. */
export async function sendFresh(found: FoundRun, name: string): Promise<FreshCopy> {
  // Beside the run, because backends look for its files in their parent directory.
  const dir = join(dirname(found.dir), `.fresh-${found.run}-${name}`)
  mkdirSync(dir, { recursive: true })
  using opened = new DisposableStack()
  const lock = tryLock(fencePath(dir))
  if (lock === null) {
    const what = `another sync is sending a fresh copy of run ${found.run} to ${name}`
    throw new RankzeroError('LOCK_HELD', what, 'wait for it to end')
  }
  opened.defer(() => lock.release())
  const progress = opened.adopt(openLedger(ledgerPath(dir)), (one) => one.close())
  const ledger = opened.adopt(openToRead(found.dir), (one) => one.close())
  const copy = await send(found, name, dir, ledger, progress)
  opened.dispose()
  if (copy.complete) rmSync(dir, { recursive: true, force: true })
  return copy
}

async function send(
  found: FoundRun,
  name: string,
  dir: string,
  whole: Ledger,
  progress: Ledger,
): Promise<FreshCopy> {
  const stored = new LedgerStatus(found.dir).read()
  // The run may be resumed before an interrupted call continues, which must send the same rows.
  const { run = runIdOf(wallMs(), randomBytes(3).toString('hex')), pos = `${stored.ledger?.entries}` } =
    progress.meta()
  progress.setMeta('pos', pos)
  progress.setMeta('run', run)
  const ledger = upTo(whole, Number(pos))
  const state = stateOf(ledger, Number(pos), progress)
  const picture: RunStatus = { ...redactDocument(stored), run, key: run, cometKey: undefined, backends: [] }
  const backend = await open(name, { ...picture, dir }, join(found.dir, 'fresh'), state, progress)
  backend.status(picture)
  const outboxes = new Outboxes([backend], {
    ledger,
    state,
    closing: true,
    readRows: (_ledger, from, can) => readSurvivingRows(ledger, state, from, can?.ranks),
    commit: (body, done) => {
      progress.append([{ type: 'note', kind: 'outbox', body, at: wallMs() }])
      applyNote(state.standing(body.backend), body)
      setImmediate(done)
    },
    barrier: () => Promise.resolve(),
    report: () => {},
    writeStatus: () => {},
    isOnItsWay: () => false,
    expectsFiles: () => false,
  })
  await outboxes.finish(stored.status ?? 'finished', OUTBOX_SYNC_MS)
  const { fault, link } = present(outboxes.views()[0], 'a tracker has an outbox')
  const isConfirmed = [...state.standings.values()].every(({ receipt }) => !receipt?.pending)
  const complete = outboxes.isDone(backend) && isConfirmed
  outboxes.close()
  await outboxes.background()
  const { dir: folder, file } = readChosen(progress.meta())[name] ?? {}
  const result = { backend: name, run, link: link ?? folder ?? file ?? null, complete }
  const error = complete ? undefined : fault || 'it has not confirmed all data'
  return { ...result, omissions: omissionsAt(state.standings, name), ...(error && { error }) }
}

/** The state of the run, with the progress of the copy in place of that of the run's own backends. */
function stateOf(ledger: Ledger, pos: number, progress: Ledger): State {
  const reader = new HistoryReader(ledger, pos)
  for (const reading = reader.advance(); reading.next().done !== true;);
  const { state } = reader
  state.standings.clear()
  for (const entry of progress.entries()) {
    const note = entry.type === 'note' ? (entry.body as OutboxNote) : null
    if (note !== null) applyNote(state.standing(note.backend), note)
  }
  return state
}

/** @param files Where a backend writes its files unless a setting names a directory. */
async function open(
  name: string,
  { run, dir, startedAt }: RunStatus,
  files: string,
  state: State,
  progress: Ledger,
): Promise<Backend> {
  const sources = commandSources()
  const defaults = { deferred: JSON.stringify({ [`${name}Dir`]: files }) }
  const settings = withDeferred(name, lazySettings(sources.env, sources.layers), defaults)
  const keys = await resolveKeys(sources, keysOf([name]))
  const means = {
    run,
    dir,
    startedAt,
    settings,
    keys,
    debug: false,
    choices: () => choicesOfNote(state.session),
  }
  const { backends, chosen } = openBackends(
    await loadDrivers([name]),
    readChosen(progress.meta()),
    [name],
    means,
  )
  progress.setMeta('backends', writeChosen(chosen))
  // Both would read the run's own row stream.
  return { ...present(backends[0], 'the backend is known'), archive: undefined, verify: undefined }
}
