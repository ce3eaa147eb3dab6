/** Tells a job that passes a key without `--resume` that it does not continue the key's earlier run. */
import { printable } from '../../base/printable.ts'
import { DISK_ANSWER_MS } from '../../base/limits.ts'
import { ask, jsonAside, parseJson } from '../../base/subprocess.ts'
import { say } from '../../base/terminal.ts'
import { statusPath } from '../../ledger/run-paths.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { Run } from '../open.ts'
import type { EndedRun, JobPart } from '../part.ts'

/** The answer of `rankzero attach --before RUN`. */
export interface EarlierRuns {
  /** The newest earlier run with the key, for each project that has one. */
  earlier: [project: string, run: string][]
}

interface Options {
  cli: readonly string[]
  /** Parent of the run directories. */
  dir: string
  key: string | null
  attach?: { resume: string | null }
  launcher?: unknown
}

/** Null unless this supervisor has opened a new run with a key, for a command that has no `--resume`. */
export function watchKey(options: Options, { run, dir, guest }: Run, isResumed: boolean): ReusedKey | null {
  const { cli, key, attach, launcher } = options
  const isNew = !isResumed && !guest && (attach?.resume ?? null) === null
  if (!isNew || launcher !== undefined || key === null || run === null || dir === null) return null
  return new ReusedKey([...cli, 'attach', `--dir=${options.dir}`, `--key=${key}`, `--before=${run}`], dir)
}

export class ReusedKey implements JobPart {
  readonly #earlier: Promise<Map<string, string>>
  readonly #dir: string
  #hasMembers = false
  #isDone = false

  /** `search` prints `EarlierRuns`, and runs beside COMMAND. `dir` is the directory of the new run. */
  constructor(search: readonly string[], dir: string) {
    this.#dir = dir
    this.#earlier = ask(search, DISK_ANSWER_MS).then(
      (answer) => new Map(parseJson<EarlierRuns>(answer?.stdout ?? '')?.earlier),
    )
  }

  poll(): void {
    void this.look()
  }

  async runEnded({ isFirst, isUnused, status }: EndedRun): Promise<void> {
    if (isFirst && !isUnused && status?.state === 'ended') await this.report(status)
  }

  /** A key belongs to a project, which is final one poll after the script has called `init()`. */
  async look(): Promise<void> {
    if (this.#isDone || (await this.#earlier).size === 0) return
    const status = await jsonAside<RunStatus>(statusPath(this.#dir))
    if (status === null) return
    if (this.#hasMembers) await this.report(status)
    this.#hasMembers = status.members.length > 0
  }

  /** @param status Of the new run, with its final project. */
  async report({ project }: Pick<RunStatus, 'project'>): Promise<void> {
    const earlier = (await this.#earlier).get(project)
    if (this.#isDone) return
    this.#isDone = true
    if (earlier === undefined) return
    say(
      printable(
        `the earlier run ${earlier} has the same run key, but this job starts a new run, because it has no ` +
          `--resume. Continue that run with --resume ${earlier}, or a key's newest run with --resume allow`,
      ),
    )
  }
}
