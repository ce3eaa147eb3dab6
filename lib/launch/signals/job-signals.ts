/** The signals that reach a supervisor: which are passed on, and which have ended its job. */
import { constants } from 'node:os'
import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import { ask } from '../../base/subprocess.ts'
import { END_POLL_MS } from '../../delivery/limits.ts'
import type { Uploads } from '../backlog/uploads.ts'
import { launcherOf } from '../core-command.ts'
import { isFailure, isSrunsQuestion, wasSrunsAnswer, type Exit, type Outcome } from '../core-outcome.ts'
import { BATCH_ANSWER_MS, LATE_SIGNAL_MS, SRUN_SURE_MS } from '../limits.ts'
import { supervisorMark } from '../options.ts'
import type { JobContext } from '../part.ts'
import type { Workers } from '../workers.ts'
import { whyStopped } from './core-batch.ts'
import type { Heard } from './signals.ts'
import { StopRequest } from './stop-request.ts'

const TERMINATED = 128 + constants.signals.SIGTERM

export class JobSignals {
  readonly stop: StopRequest
  /** Who gets the signals; null until they have started. */
  workers: Workers | null = null
  /** The first signal that has told the job to end. */
  first: NodeJS.Signals | null = null
  /** How many have done so. */
  count = 0
  /** The first failure of the current attempt, if it came before any signal. */
  failedBefore: Exit | null = null
  readonly #context: JobContext
  readonly #uploads: Pick<Uploads, 'signaled'>
  /** When srun was interrupted, and asked for confirmation. */
  #askedAt = -Infinity
  #batchAnswer: Promise<void> | null = null

  constructor(context: JobContext, uploads: Pick<Uploads, 'signaled'>) {
    const { options, run, runs } = context
    this.#context = context
    this.#uploads = uploads
    this.stop = new StopRequest({
      env: options.env,
      job: run.meeting,
      mark: supervisorMark(),
      runs,
      signal: options.launcher === undefined ? (options.stopSignal ?? null) : null,
      terminate: () => {
        if (this.first === null) this.ends('SIGTERM', wallMs())
        this.workers?.terminateAll()
      },
    })
  }

  heard(one: Heard): void {
    // A repeat matters only if it has reached COMMAND although the first was withheld.
    if (one.isRepeat && (one.passOn || this.first !== null)) return
    if (one.isRepeat) return this.#passOn(one)
    // If COMMAND has the signal already, its ranks may still survive until their next `should_stop()`.
    this.stop.intercept(one.signal, () => {
      if (one.passOn) this.#passOn(one)
    })
    if (!one.passOn) this.#passOn(one)
  }

  forward(signal: NodeJS.Signals): void {
    this.stop.intercept(signal, () => this.workers?.forward(signal))
  }

  /** Records that a signal from outside ends the job. */
  ends(signal: NodeJS.Signals, at: number): void {
    const { runs, options } = this.#context
    runs.note({ type: 'signal', signal }, at)
    if (this.first === null && signal === 'SIGTERM') {
      this.#batchAnswer = askBatch(options.env).then((by) => {
        if (by !== undefined) runs.note({ type: 'signal', signal, by }, at)
      })
    }
    // After one SIGTERM, the platform sets the deadline.
    this.#uploads.signaled(this.first !== null || signal !== 'SIGTERM')
    this.first ??= signal
    this.count++
  }

  workerExited(exit: Exit): void {
    if (this.first === null && isFailure(exit) && !exit.stopped) this.failedBefore ??= exit
  }

  /** COMMAND may get SIGTERM before we do. Without ours, the scheduler is not asked why it has sent it. */
  async commandExited(code: number): Promise<void> {
    const until = monotonicMs() + (code === TERMINATED ? LATE_SIGNAL_MS : 0)
    while (this.first === null && !this.stop.isPreempted && monotonicMs() < until) await sleep(END_POLL_MS)
    this.stop.close()
  }

  /** Records why the job was stopped, as far as srun or the scheduler shows it. */
  async settle(outcome: Outcome): Promise<void> {
    if (this.first === null && wasSrunsAnswer(outcome, wallMs(), this.#askedAt)) {
      this.failedBefore = null
      this.ends('SIGINT', this.#askedAt)
    }
    await this.#batchAnswer
  }

  /** Ranks that stop on request exit with 0, but the scheduler must see that the work is not done. */
  exitStatus(code: number): number {
    return this.stop.isPreempted && this.failedBefore === null ? TERMINATED : code
  }

  #passOn({ signal, passOn, again, at }: Heard): void {
    const launcher = launcherOf(this.#context.options.command)?.name ?? null
    if (!passOn && isSrunsQuestion(signal, launcher, at, this.#askedAt)) {
      this.#askedAt = at
      return
    }
    // What srun does about the second one began with the first.
    this.ends(signal, at - this.#askedAt <= SRUN_SURE_MS ? this.#askedAt : at)
    if (passOn) this.workers?.terminate()
    else if (signal === 'SIGTERM') this.workers?.noteGroupTerm()
    if (again && this.count > 1) this.workers?.killLater()
  }
}

/**
 * Why the batch system stops this job; undefined: it does not say, or somebody cancelled it. The first task
 * asks for all: thousands at once would be too much for its controller.
 */
async function askBatch(env: NodeJS.ProcessEnv): Promise<string | undefined> {
  const job = env['SLURM_JOB_ID']
  if (job === undefined || !/^\d+$/.test(job) || (env['SLURM_PROCID'] ?? '0') !== '0') return undefined
  const answer = await ask(['scontrol', 'show', 'job', '--oneliner', job], BATCH_ANSWER_MS)
  return whyStopped(answer?.stdout ?? '', Number(env['SLURM_RESTART_COUNT'] ?? 0))
}
