/** Gives a launch of a Slurm step one decision for all its nodes: the first to arrive makes it. */
import { mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { present } from '../../base/assert.ts'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { argvOf, listProcesses, procFile } from '../../base/platform.ts'
import { addToJobLog, type LoggedClaim } from '../../journal/job-runs.ts'
import { readOtherLogs, readOwnLog } from '../../journal/node-logs.ts'
import { readJson } from '../../ledger/json-file.ts'
import type { Decision } from '../../rank/index.ts'
import { decideStep, launchKey, type StepRecord } from '../../rank/steps.ts'
import { ATTACH_POLL_MS, STEP_DECIDER_MS, STEP_REPORTS_MS } from '../limits.ts'
import { createOnce } from './exclusive.ts'

/** The job's log, the supervisor's mark, the shared directory (empty on a peer), and the first claim. */
export type StepRequest = [path: string, mark: string, dir: string, claim: string]

/** Adds the decision to the job's log, where the ranks of this node wait for it. */
export async function placeStep(request: StepRequest): Promise<Decision> {
  const [path, launch, , decided] = request
  const decision = await decide(request)
  addToJobLog(path, { launch, decided, decision })
  return decision
}

async function decide([path, mark, dir, claim]: StepRequest): Promise<Decision> {
  const log = readOwnLog(path, mark)
  const mine = present(
    log.live.find((one) => one.claim === claim),
    'the caller waits in init()',
  )
  const key = launchKey(log, mine)
  mkdirSync(dir, { recursive: true, mode: 0o700 })
  // This only saves the other nodes the work. Numbered records make the decision unique, without locks.
  const turnAt = monotonicMs() + (createOnce(join(dir, `${key}.first`), '') ? 0 : STEP_DECIDER_MS)
  for (const records: StepRecord[] = []; ; await sleep(ATTACH_POLL_MS)) {
    // NFS caches the absence of a file until its directory is read.
    for (const names = new Set(readdirSync(dir)); names.has(`${records.length}.json`);) {
      const record = readJson<StepRecord>(join(dir, `${records.length}.json`))
      if (record === null) break
      if (record.key === key) return record.decision
      records.push(record)
    }
    if (monotonicMs() < turnAt) continue
    const logs = { own: readOwnLog(path, mark), others: readOtherLogs(dir), records }
    const { decision, isStale } = decideStep(logs, mine, records.length === 0 && isBesideFirstStep(mine))
    if (isStale && mine.step !== '0' && monotonicMs() < turnAt + STEP_REPORTS_MS) continue
    const record: StepRecord = { key, claim: mine, decision }
    if (createOnce(join(dir, `${records.length}.json`), JSON.stringify(record))) return decision
  }
}

/** A first step on all nodes takes the first run without asking, so it must be seen before its `init()`. */
function isBesideFirstStep({ step, pid, launch }: LoggedClaim): boolean {
  const programOf = (argv: readonly string[]): string =>
    argv
      .filter((word) => !word.startsWith('-'))
      .slice(0, 2)
      .join('\0')
  const [program, nodes] = [programOf(argvOf(pid)), process.env['SLURM_JOB_NUM_NODES']]
  const wanted = ['SLURM_STEP_ID=0', `SLURM_STEP_NUM_NODES=${nodes}`, `RANKZERO_SUPERVISOR=${launch}`]
  return (
    step !== '0' &&
    listProcesses()
      .filter(({ argv }) => programOf(argv()) === program)
      .some((one) => wanted.every((entry) => procFile(`${one.pid}/environ`).split('\0').includes(entry)))
  )
}
