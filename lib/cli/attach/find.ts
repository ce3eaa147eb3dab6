/** Finds the run that a job continues: by its key, or by the Slurm job that was requeued. */
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { createRunDirectory, readStatus } from '../../backend/local.ts'
import { wallMs } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { procStart } from '../../journal/index.ts'
import { continuable } from '../../lock/core-requeue.ts'
import { readJson, writeJson } from '../../lock/meeting.ts'
import {
  readSlurmRuns,
  restartCount,
  resumeDir,
  severalPath,
  slurmJobDir,
  unusedPath,
} from '../../lock/resume.ts'
import { sha256 } from '../../rank/sha256.ts'
import { Catalog } from '../../reader/catalog.ts'
import { listRuns, type FoundRun } from '../../reader/find-run.ts'
import { mayWrite } from '../../reader/permissions.ts'
import { runIdOf } from '../../record/run-id.ts'
import { REQUEUE_AGE_MS_MAX } from '../limits.ts'
import { createOnce, exclusively } from './exclusive.ts'
import { isHere } from './look.ts'
import type { Caller } from './types.ts'

const keyPath = ({ place, project, key }: Caller): string =>
  join(resumeDir(place.dir), `key-${sha256(`${project ?? 'default'}\0${key}`).slice(0, 32)}`)

/** It is known before the run has a status, and stays valid if the script names another project. */
function reserved(caller: Caller): FoundRun | null {
  const run = readJson<{ run: string }>(`${keyPath(caller)}.json`)?.run
  if (run === undefined) return null
  const dir = join(caller.place.dir, run)
  return existsSync(dir) && !existsSync(unusedPath(dir)) ? { run, dir } : null
}

/** The newest run with the caller's key, other than `except`. @throws RankzeroError USAGE if ambiguous. */
export function findByKey(caller: Caller, except: string | null): FoundRun | null {
  const { place, key, project } = caller
  const known = reserved(caller)
  const catalog = new Catalog(place.dir)
  const elsewhere = new Map<string, FoundRun>()
  try {
    for (const found of listRuns(place.dir).reverse()) {
      if (known !== null && found.run <= known.run) break
      const labels =
        found.run === except || existsSync(unusedPath(found.dir)) ? null : catalog.labelsOf(found.dir)
      if (labels?.key !== key || !mayWrite(found.dir)) continue
      if (labels.project === (project ?? 'default')) return found
      if (!elsewhere.has(labels.project)) elsewhere.set(labels.project, found)
    }
  } finally {
    catalog.save()
  }
  // A supervisor does not know the project that its script will pass to init().
  if (known !== null || project !== null || !caller.isSupervisor) return known
  if (elsewhere.size <= 1) return [...elsewhere.values()][0] ?? null
  throw new RankzeroError(
    'USAGE',
    `run key '${key}' is used in several projects: ` + [...elsewhere.keys()].join(', '),
    'pass --project',
  )
}

/**
 * The ID for a new run. Ranks of one job deliver to one run, so they share it even if each generated its own
 * key. A later job may have the same rendezvous ID: the choice holds only while the rank that made it lives.
 */
async function runOfJob({ job, pid, worldSize, isSupervisor, place }: Caller): Promise<string> {
  const fresh = runIdOf(wallMs(), randomBytes(3).toString('hex'))
  if (job === '' || worldSize === 1 || isSupervisor) return fresh
  const path = join(resumeDir(place.dir), `job-${sha256(job).slice(0, 32)}`)
  const chosen = (): string | null => {
    const choice = readJson<{ run: string; host: string; pid: number; procStart: number }>(`${path}.json`)
    return choice !== null && choice.pid !== pid && isHere(choice) ? choice.run : null
  }
  return exclusively(`${path}.lock`, chosen, () => {
    createRunDirectory(join(place.dir, fresh))
    writeJson(`${path}.json`, { run: fresh, host: hostname(), pid, procStart: procStart(pid) })
    return Promise.resolve(fresh)
  })
}

/** Reserves a run for the key, unless a job that starts at the same time has done so. */
export function reserve(caller: Caller, opened: FoundRun | null): Promise<FoundRun> {
  mkdirSync(resumeDir(caller.place.dir), { recursive: true, mode: 0o700 })
  return exclusively(
    `${keyPath(caller)}.lock`,
    () => reserved(caller),
    async () => {
      const run = opened?.run ?? (await runOfJob(caller))
      const dir = join(caller.place.dir, run)
      createRunDirectory(dir)
      writeJson(`${keyPath(caller)}.json`, { run }, { durable: true })
      return { run, dir }
    },
  )
}

/** The run that the caller's command had before Slurm requeued its job. */
export function findRequeued({ place: { dir: parent, env }, ...caller }: Caller): FoundRun | null {
  const jobDir = slurmJobDir(parent, env)
  const restart = restartCount(env)
  const earlier = readSlurmRuns(jobDir)
    .filter((record) => record.restart < restart)
    .flatMap((record) => {
      const dir = join(parent, record.run)
      const modified = statSync(dir, { throwIfNoEntry: false })?.mtimeMs ?? -Infinity
      const status = readStatus(dir)
      return wallMs() - modified > REQUEUE_AGE_MS_MAX
        ? []
        : [{ ...record, dir, key: status?.key, isFinished: status?.status === 'finished' }]
    })
  // Without a start time, older records may be of another job with this ID.
  if (earlier[0]?.jobStart === '') earlier.reverse()
  for (const { run, dir, meeting, key } of continuable(earlier, caller.signature)) {
    if (existsSync(severalPath(jobDir, meeting)) || existsSync(unusedPath(dir))) continue
    if (caller.key !== null && key !== undefined && key !== caller.key) continue
    // All ranks of a command get the same run, and the next command of the batch script gets another.
    const claim = join(jobDir, `${run}.${restart}.claim`)
    const claimant = caller.job || caller.meeting
    if (createOnce(claim, claimant) || readFileSync(claim, 'utf8') === claimant) return { run, dir }
  }
  return null
}
