/** Removes the run that `rankzero run` opened for a script that then resumed another one. */
import { existsSync, readdirSync, rmdirSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { readJson } from '../../ledger/json-file.ts'
import { readEndpoint } from '../../ledger/run-directory.ts'
import { consolePath } from '../../ledger/run-paths.ts'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { removeDerived } from '../../indexer/staging.ts'
import { readBacklog } from '../../launch/backlog/backlog.ts'
import { tryLock } from '../../ledger/lockdb.ts'
import { fencePath } from '../../lock/meeting.ts'
import { unusedPath, type Unused } from '../../lock/resume.ts'
import { ATTACH_GRACE_MS, ATTACH_POLL_MS } from '../limits.ts'
import { moveConsole } from './console.ts'

/** What a run without ranks consists of. Any other file may be the user's. */
const OWN =
  /^(ledger\.sqlite(-\w+)?|(status|endpoint|unused)\.json|secret|term\.lock|log|launches|console|\.bucket)$/

/** Null if the run was removed; otherwise why it was kept. */
export async function discardUnused(dir: string): Promise<string | null> {
  const unused = readJson<Unused>(unusedPath(dir))
  if (unused === null) return 'it is not marked as unused'
  const until = monotonicMs() + ATTACH_GRACE_MS
  let lock = tryLock(fencePath(dir))
  for (; lock === null && monotonicMs() < until; lock = tryLock(fencePath(dir))) await sleep(ATTACH_POLL_MS)
  if (lock === null) return 'its aggregator is still running'
  try {
    const reason = await whyNeeded(dir)
    if (reason !== null) return reason
    await moveOutput(dir, unused)
    removeDerived(dir)
    const other = readdirSync(dir).find((name) => !OWN.test(name))
    if (other !== undefined) return `it contains ${other}`
    for (const name of readdirSync(dir).filter((one) => OWN.test(one))) {
      if (join(dir, name) !== fencePath(dir)) rmSync(join(dir, name), { recursive: true })
    }
  } finally {
    lock.release()
  }
  // NFS cannot remove a directory while one of its files is open.
  rmSync(fencePath(dir))
  rmdirSync(dir)
  return null
}

/** The ledger decides: status.json may be behind it. */
async function whyNeeded(dir: string): Promise<string | null> {
  const { LedgerStatus } = await import('../../query/status/status-of-ledger.ts')
  if (new LedgerStatus(dir).read().members.length > 0) return 'a process has logged to it'
  const meeting = readEndpoint(dir)?.meeting ?? null
  const backlog = readBacklog({ run: basename(dir), dir, meeting, parents: [dirname(dir)] })
  return backlog.length > 0 ? 'it has undelivered data' : null
}

/** With `--nproc`, the workers' output was saved here, but belongs to the resumed run. */
async function moveOutput(dir: string, { resumed, role }: Unused): Promise<void> {
  const root = consolePath(dir)
  if (resumed === undefined || !existsSync(root)) return
  const ofRoles = readdirSync(root).flatMap((name) => (name.startsWith('role-') ? join(root, name) : []))
  for (const from of [root, ...ofRoles]) await moveConsole({ from, to: consolePath(resumed, role) })
}
