/** COMMAND from its start to its end. What runs beside it is in `Parts`. */
import { constants } from 'node:os'
import { join } from 'node:path'
import { monotonicMs, sleep, wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { jsonAside } from '../base/subprocess.ts'
import { say } from '../base/terminal.ts'
import { END_POLL_MS } from '../delivery/limits.ts'
import { statusPath } from '../ledger/run-paths.ts'
import type { Failure, RunStatus } from '../record/run-status.ts'
import { wordsWithoutSecrets } from '../record/secrets.ts'
import { commandLine, freePort, workerEnv } from './command.ts'
import { Console, consoleDir } from './console/console.ts'
import { launcherOf } from './core-command.ts'
import { commandExit, outcomeOf, statusOf, type Exit } from './core-outcome.ts'
import { Ending } from './ending.ts'
import { openContext } from './job-context.ts'
import { environmentHints, jobEnv, launcherEnv } from './job-env.ts'
import { RUN_ID_WAIT_MS } from './limits.ts'
import type { JobSetup, Supervision } from './options.ts'
import type { JobContext } from './part.ts'
import { Parts } from './parts.ts'
import { JobSignals } from './signals/job-signals.ts'
import { Workers } from './workers.ts'

export class Job {
  readonly signals: JobSignals
  readonly #context: JobContext
  readonly #parts: Parts
  readonly #ending: Ending
  #console: Console | null = null
  #exits: Promise<Exit[]> = Promise.resolve([])
  /** The exit status that a launcher has given for the job. */
  #reported: { exit: number | null; signal: null; reported: true } | null = null

  constructor(setup: JobSetup) {
    environmentHints(setup.options).forEach(say)
    this.#context = openContext(setup, {
      onLook: () => {
        this.#context.peers?.poll()
        this.signals.stop.poll()
      },
      onWithdrawn: (other) => this.#withdrawn(other),
    })
    this.#parts = new Parts(this.#context)
    this.signals = new JobSignals(this.#context, this.#parts.uploads)
    this.#ending = new Ending(this.#context, this.#parts, this.signals)
  }

  async start(): Promise<void> {
    const { command, nproc, onFailure, launcher, cli, console: mode } = this.#context.options
    const port = nproc === null ? 0 : await freePort()
    const env = jobEnv(this.#context)
    this.#beginAttempt()
    if (launcher !== undefined) {
      this.#exits = launcher.serve(this.#supervision(env))
      return
    }
    if (nproc !== null && mode !== 'raw') {
      this.#console = new Console(mode, nproc, await this.#consoleDir(), cli, env['RANKZERO_CAPTURE'] === '1')
    }
    const alone = launcherEnv(this.#context, env)
    this.signals.workers = new Workers({
      command, nproc, onFailure, console: this.#console,
      envOf: (rank) => rank < 0 ? alone : workerEnv(env, rank, nproc ?? 1, port),
      onExit: (exit) => this.#exited(exit),
    })
    this.#exits = this.signals.workers.done
  }

  /** Waits for COMMAND, then for the session's end or this node's delivery, as long as is allowed. */
  async finish(): Promise<number> {
    const { options, runs, name } = this.#context
    const exits = await this.#exits
    const outcome = outcomeOf(exits)
    const code = statusOf(outcome, constants.signals)
    await this.signals.commandExited(code)
    await this.#console?.finish()
    try {
      await this.signals.settle(outcome)
      await this.#ending.settlePeers()
      await this.#parts.commandExited(code)
      const event = commandExit(exits, launcherOf(options.command)?.name ?? null)
      runs.end({ ...event, ...this.#reported, ...this.#ending.podPatience() }, code)
      await this.#ending.wait(exits)
    } catch (error) {
      say(`COMMAND exited, but the run could not be ended: ${messageOf(error)}; finish it with: `
        + `rankzero sync ${name.id ?? '--all'}`)
    } finally {
      this.#parts.close()
    }
    return this.signals.exitStatus(code)
  }

  #supervision(env: NodeJS.ProcessEnv): Supervision {
    const [{ run, runs, name, among }, { signals }] = [this.#context, this]
    return {
      env,
      cli: this.#context.options.cli,
      runDir: run.dir,
      runId: () => name.id,
      idsOf: (meetings) => this.#idsOf(meetings),
      onRun: (listener) => { runs.onNamed = listener },
      runs: () => this.#ending.runs(),
      consoleDir: () => this.#consoleDir(),
      failures: () => this.#failures(),
      adopt: (workers) => { signals.workers = workers },
      stopRequest: signals.stop,
      signals: () => signals.count,
      report: (exit) => { this.#reported = { exit, signal: null, reported: true } },
      withdraw: () => { if (among.isResumed) runs.note({ type: 'withdrawn' }) },
      exited: (exit) => this.#exited(exit),
      restarted: () => this.#beginAttempt(),
      stopped: (signal) => signals.ends(signal, wallMs()),
    }
  }

  async #idsOf(meetings: readonly string[]): Promise<string[]> {
    const { run, runs, name } = this.#context
    const idOf = (meeting: string): string | null =>
      meeting === run.meeting ? name.id : runs.later.get(meeting)?.run ?? null
    const until = monotonicMs() + RUN_ID_WAIT_MS
    for (runs.look(); meetings.some((one) => idOf(one) === null); runs.name()) {
      if (monotonicMs() >= until) {
        say('a run of these workers has not been created yet, so run() omits it; end() lists it')
        break
      }
      await sleep(END_POLL_MS)
    }
    return [...new Set(meetings.flatMap((meeting) => idOf(meeting) ?? []))]
  }

  #beginAttempt(): void {
    const { runs, options: { command, nproc } } = this.#context
    this.signals.failedBefore = null
    runs.started({ type: 'started', command: commandLine(wordsWithoutSecrets(command)), nproc })
  }

  #exited(exit: Exit): void {
    const { runs, among } = this.#context
    this.signals.workerExited(exit)
    const { pid, exit: status, signal, stopped } = exit
    const rank = exit.rank < 0 ? among.task : exit.rank
    if (rank !== null) runs.left(pid, { type: 'worker-exit', rank, pid, exit: status, signal, stopped })
  }

  async #consoleDir(): Promise<string | null> {
    const { name, options } = this.#context
    return consoleDir(await name.dir(), options.role ?? undefined)
  }

  async #failures(): Promise<Failure[]> {
    const { name, runs, options } = this.#context
    const ids = [name.id, [...runs.later.values()].at(-1)?.run].flatMap((run) => run ?? [])
    const statuses = ids.map((run) => jsonAside<RunStatus>(statusPath(join(options.dir, run))))
    return (await Promise.all(statuses)).flatMap((status) => status?.failed ?? [])
  }

  #withdrawn(other: string): void {
    const { run, runs, among, name } = this.#context
    if (run.guest) return
    if (!runs.hasLogger) {
      return say(`no rank has called init(), so run ${name.id} is unchanged; this job is run ${other}`)
    }
    const why = among.hasStages ? 'That run holds another stage of the job'
      : 'To open the right run from the start, pass --project and --key to rankzero run'
    say(`the script logs to run ${other}, so run ${name.id} is not continued. ${why}`)
  }
}
