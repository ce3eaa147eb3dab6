/** `rankzero undo-rewind`: stores a note that withdraws a rewind, and lets an aggregator apply it. */
import type { Command } from 'commander'
import { wallMs } from '../../base/clock.ts'
import { EXIT, RankzeroError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import { say } from '../../base/terminal.ts'
import { findSetting } from '../../config/find.ts'
import { ownCli } from '../../daemon/spawn.ts'
import { isBucketView } from '../../ledger/bucket-head.ts'
import { openLedger, type Ledger } from '../../ledger/index.ts'
import { tryLock } from '../../ledger/lockdb.ts'
import { readEndpoint, readStatus } from '../../ledger/run-directory.ts'
import { ledgerPath } from '../../ledger/run-paths.ts'
import { fencePath, lockDirsOf } from '../../lock/meeting.ts'
import { prepareCopy, whyIncomplete } from '../../query/copy.ts'
import { restoreReadState } from '../../query/restore.ts'
import { noteOf } from '../../query/rewind/index.ts'
import { formerOf, parentOf, type FoundRun } from '../../reader/find-run.ts'
import type { Rewind } from '../../state/model.ts'
import { NO_CUT } from '../../state/rewinds/cuts.ts'
import { command, dirOf, type Exit, type Shared } from '../define.ts'
import { commandSources } from '../options/sources.ts'
import { deliver } from '../sync/deliver.ts'
import { reindexAndUpload, untilUnlocked } from '../sync/reindex.ts'
import { findTarget, mustBeWritable } from './target.ts'

export const undoRewindCommand = (exit: Exit): Command =>
  command('undo-rewind')
    .description(
      'Restore the values and artifact versions that the last rewind of an ended run discarded. Steps ' +
        'that were logged again keep their newer values. Run it again to undo the rewind before that one.',
    )
    .argument('<RUN>', 'Run to restore')
    .addHelpText('after', '\nExample:\n  rankzero undo-rewind latest')
    .action(async (word: string, flags: Shared) => {
      const found = findTarget(dirOf(flags), word)
      const { run, dir } = found
      if (isBucketView(dir) && readStatus(dir)?.state === 'ended') {
        await (await import('../../bucket/index.ts')).restoreLedger(dir)
      }
      const { rule, step } = await withdraw(found)
      const [parent, lockDirs] = [parentOf(found), lockDirsOf(findSetting('lockDir', commandSources()))]
      const place = { cli: ownCli(process.env), lockDirs, env: process.env, dir: parent }
      const meeting = readEndpoint(dir)?.meeting ?? null
      const target = { parent, former: formerOf(found), run, runDir: dir, meeting, left: null, key: null }
      const { error } = await deliver(place, { ...target, isChanged: true })
      say(printable(`run ${run}: undid the rewind to ${rule === 'state' ? 'a checkpoint' : `step ${step}`}`))
      if (error !== undefined) {
        say(printable(`${error}; run rankzero sync ${run}`))
        exit(EXIT.pending)
      }
      for (const lockDir of lockDirs.slice(0, 1))
        if (!(await reindexAndUpload(found, lockDir))) exit(EXIT.pending)
    })

async function withdraw(found: FoundRun): Promise<Rewind> {
  const { run, dir } = found
  mustBeWritable(found, ledgerPath(dir))
  const status = readStatus(dir)
  const why = whyIncomplete(dir, status)
  if (why !== null) throw new RankzeroError('NOT_WRITABLE', why, 'copy the run directory again')
  const lock = status?.state === 'ended' && (await untilUnlocked(dir)) ? tryLock(fencePath(dir)) : null
  if (lock === null) {
    const remedy = `wait for its job to end; if it was killed, run rankzero sync ${run}`
    throw new RankzeroError('LOCK_HELD', `run ${run} has not ended, so its rewinds cannot be undone`, remedy)
  }
  let ledger: Ledger | undefined
  try {
    prepareCopy(dir)
    ledger = openLedger(ledgerPath(dir))
    return appendUndo(ledger, run)
  } finally {
    ledger?.close()
    lock.release()
  }
}

function appendUndo(ledger: Ledger, run: string): Rewind {
  const state = restoreReadState(ledger)
  for (const entry of ledger.entries(state.pos + 1)) state.apply(entry)
  const hasEffect = ({ rule, resolved }: Rewind): boolean =>
    (rule !== 'state' || resolved?.saver != null) &&
    (resolved?.cut.points !== 0 || resolved.records.size > 0 || resolved.cut.versions !== undefined)
  const [rewind] = [...state.timeline.inForce.values()]
    .flatMap((ofRole) => ofRole.findLast(hasEffect) ?? [])
    .sort((a, b) => b.time - a.time)
  if (rewind === undefined)
    throw new RankzeroError('USAGE', `no rewind of run ${run} has discarded anything`, 'check the run ID')
  // Later rewinds to a step have discarded nothing so far, but would discard the restored history.
  const ofRole = [...state.timeline.inForce.values()].find((all) => all.includes(rewind)) ?? []
  const later = ofRole.slice(ofRole.indexOf(rewind) + 1).filter(({ rule }) => rule !== 'state')
  const at = Math.max(wallMs(), state.latestAt)
  const bodies = [rewind, ...later].map((one) => noteOf(one, state.pos, { ...NO_CUT, isUndone: true }))
  ledger.append(bodies.reverse().map((body) => ({ type: 'note', kind: 'cut', at, body })))
  return rewind
}
