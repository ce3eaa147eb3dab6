/** Files by which a job finds a run that another job started, and sends requests to its aggregator. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { argvOf } from '../base/platform.ts'
import { readJson, writeJson } from '../ledger/json-file.ts'
import { sha256 } from '../rank/sha256.ts'
import { signatureOf } from './core-requeue.ts'

type Env = Readonly<Record<string, string | undefined>>

/** `parent`: the directory that contains the runs. Several users may share it. */
export const resumeDir = (parent: string): string => join(parent, `.resume-${process.getuid?.() ?? 0}`)

/** Asks the aggregator of this term to listen for other nodes. */
export const joinRequestPath = (runDir: string, term: number): string => join(runDir, `join-${term}.request`)

/** Marks a run that `rankzero run` opened before the script chose to resume another one. */
export const unusedPath = (runDir: string): string => join(runDir, 'unused.json')

/** The content of that file: the directory of the resumed run, and the script's role in it. */
export interface Unused {
  /** Absent if the command trains nothing, like `wandb sweep`. */
  resumed?: string
  /** The run of rank 0, which this node has joined. */
  joined?: string
  role: string
}

/** A run that a Slurm job started. */
export interface SlurmRun {
  run: string
  meeting: string
  signature: string[]
  /** SLURM_RESTART_COUNT and SLURM_JOB_START_TIME when it started. Slurm before 23.02 sets no time. */
  restart: number
  jobStart: string
}

export const restartCount = (env: Env): number =>
  env['SLURM_JOB_ID'] ? Number(env['SLURM_RESTART_COUNT']) || 0 : 0

/** Each task of a job array has its own job ID. */
export function slurmJobDir(parent: string, env: Env): string {
  const job = ['CLUSTER_NAME', 'JOB_ID', 'ARRAY_TASK_ID', 'SUBMIT_DIR'].map((name) => env[`SLURM_${name}`])
  return join(resumeDir(parent), `slurm-${sha256(JSON.stringify(job)).slice(0, 32)}`)
}

/** Oldest first. */
export function readSlurmRuns(jobDir: string): SlurmRun[] {
  try {
    return readdirSync(jobDir)
      .filter((name) => name.endsWith('.json'))
      .sort()
      .flatMap((name) => readJson<SlurmRun>(join(jobDir, name)) ?? [])
  } catch {
    return []
  }
}

/** Marks a command that started more than one run. */
export const severalPath = (jobDir: string, meeting: string): string => join(jobDir, `${meeting}.several`)

export interface NewRun {
  run: string
  meeting: string
  /** Rendezvous ID of the command's first run; null: this is the first. */
  job: string | null
  signature: string[]
}

export function recordSlurmRun(parent: string, env: Env, { run, meeting, job, signature }: NewRun): void {
  const dir = slurmJobDir(parent, env)
  const [restart, jobStart] = [restartCount(env), env['SLURM_JOB_START_TIME'] ?? '']
  const isOfOtherJob = (other: SlurmRun): boolean => other.restart > 0 || other.jobStart !== jobStart
  // Slurm reuses job IDs.
  if (restart === 0 && readSlurmRuns(dir).some(isOfOtherJob)) rmSync(dir, { recursive: true, force: true })
  mkdirSync(dir, { recursive: true, mode: 0o700 })
  if (job !== null) return writeFileSync(severalPath(dir, job), '')
  const record: SlurmRun = { run, meeting, signature, restart, jobStart }
  writeJson(join(dir, `${run}.json`), record, { durable: true })
}

/** Empty if the process is gone, or without /proc. */
export const signatureOfProcess = (pid: number): string[] => signatureOf(argvOf(pid))
