/** Finds the later runs of a job that is resumed, and assigns them to its stages. */
import { mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { writersMode } from '../../base/files.ts'
import { say } from '../../base/terminal.ts'
import { readJson, writeJson } from '../../ledger/json-file.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { listLocalRuns, type FoundRun } from '../../reader/find-run.ts'
import { isCut } from '../../reader/status-watcher.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { parseState } from '../../record/run-state.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { AUTOMATIC_PREFIX } from '../../state/membership/runners.ts'
import { chooseStage, type EarlierStage } from './core-stages.ts'
import { exclusively } from './exclusive.ts'
import { ofRole } from './look.ts'
import type { Caller, StageCall } from './types.ts'

/** The run of each rendezvous ID in one job; null: a new one. */
interface Choices {
  since: number
  runs: Record<string, string | null>
}

/** A first run stays open until its job ends, so after a kill only its ranks show that it was complete. */
export function isFinished(status: RunStatus | null): boolean {
  if (status?.stage?.outlived === true) return true
  if (status === null || status.status !== null) return status?.status === 'finished'
  const ranks = ofRole(status.members, DEFAULT_ROLE)
  const hasFailed = status.failed.some(({ recovered, tolerated }) => !recovered && !tolerated)
  return ranks.length > 0 && !hasFailed && ranks.every(({ state }) => state === 'ended')
}

/** The other runs that the jobs of `first` have started. Run IDs begin with the date. */
export function laterStages(first: FoundRun): [FoundRun, RunStatus][] {
  return listLocalRuns(dirname(first.dir)).flatMap((found) => {
    const status = found.run !== first.run && found.run > first.run.slice(0, 8) ? readStatus(found.dir) : null
    return status?.stage?.of === first.run ? [[found, status]] : []
  })
}

function describe(status: RunStatus, call: StageCall): EarlierStage {
  const state = parseState(call.state)
  const { jobs = {} } = status.continuations?.find(({ role }) => role === DEFAULT_ROLE) ?? {}
  return {
    run: status.run,
    labels: status.stage?.labels ?? [],
    isFinished: isFinished(status),
    isOutlived: status.stage?.outlived === true,
    metrics: isCut(status)
      ? null
      : status.metrics.map(({ metric }) => metric).filter((one) => !one.startsWith(AUTOMATIC_PREFIX)),
    hasSaved: state !== null && (state.run === null ? state.job in jobs : state.run === status.run),
  }
}

/** The first rank of a launch decides for all. Null: a new run. */
export async function findStage({ place, meeting }: Caller, call: StageCall): Promise<FoundRun | null> {
  const runs = listLocalRuns(place.dir)
  const first = runs.find(({ run }) => run === call.of)
  const status = first && readStatus(first.dir)
  // A node that does not share the directory can only assume the usual order.
  if (!first || !status) return call.isFirst ? { run: call.of, dir: join(place.dir, call.of) } : null
  const dir = join(first.dir, 'launches', 'stages')
  const path = join(dir, 'choices.json')
  mkdirSync(dir, { recursive: true })
  const read = (): Choices['runs'] => {
    const stored = readJson<Choices>(path)
    return stored?.since === call.since ? stored.runs : {}
  }
  const known = (): Choices['runs'] | null => (meeting in read() ? read() : null)
  const chosen = await exclusively(join(dir, 'lock'), known, () => {
    const later = laterStages(first).flatMap(([, one]) => (one.startedAt < call.since ? [one] : []))
    const stages = [status, ...later].map((one) => describe(one, call))
    const run = chooseStage(stages, { ...call, taken: Object.values(read()) })
    if (run === null && call.isFirst) {
      say(
        `run ${first.run} is one of the stages of this job, and no single run fits this stage, so it ` +
          'starts a new run. To resume a stage, pass a key of its own with resume="allow" to init()',
      )
    }
    const choices: Choices = { since: call.since, runs: { ...read(), [meeting]: run } }
    writeJson(path, choices, { mode: writersMode(dir) })
    return Promise.resolve(choices.runs)
  })
  return runs.find(({ run }) => run === chosen[meeting]) ?? null
}
