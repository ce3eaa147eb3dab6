/** The workers of a session: the supervisor starts them, or the launcher does and reports their exits. */
import { delimiter, join } from 'node:path'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { RankzeroError } from '../../base/errors.ts'
import { isRunning, listProcesses, procFile, procStart } from '../../base/platform.ts'
import { say } from '../../base/terminal.ts'
import { jobRunsPath, readJobLog, readJobRuns } from '../../journal/job-runs.ts'
import { removeFile } from '../../journal/process.ts'
import type { JobRun } from '../../rank/index.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import { freePort, holdsSecret, pythonDir, pythonPath, takerDir, workerEnv } from '../command.ts'
import { isFailure, type Exit } from '../core-outcome.ts'
import { integerOption } from '../selection/declared.ts'
import type { SuperviseOptions, Supervision } from '../options.ts'
import { HEAD_SESSION_MS, RUN_NAME_POLL_MS } from '../limits.ts'
import { conductOf, type Conduct, type Launch } from './core-result.ts'
import { RunList } from './run-list.ts'
import { rankEnv } from './session-env.ts'
import { scratchFileOf, SessionLaunch } from './session-launch.ts'
import type { Attempt, ProcessExit, Request, RunRequest, RunResult, World } from './session-types.ts'

/** PyTorch's default. */
const MASTER_PORT = 29_500

export interface Launcher {
  pid: number
  /** Its environment. */
  inherited: NodeJS.ProcessEnv
  /** What `rankzero run --nproc` would do with the session's settings. */
  nproc: Pick<SuperviseOptions, 'console' | 'onFailure' | 'env' | 'secrets'>
  nodeRank: number
  /** Host of node 0, if workers may be on other hosts. */
  head: string | null
  world: Sizes
  /** They end early if the launcher dies. */
  requests: AsyncIterable<Request>
  isGone(): boolean
  reply: (answer: object) => void
  refuse: (error: unknown) => void
  /** Called once, when the launcher has ended the session. */
  concluded: (conduct: Conduct) => void
}

type Sizes = Record<keyof World, number>

/** @throws RankzeroError USAGE. */
export function sizesOf(given: World, last?: Sizes): Sizes {
  const nodes = integerOption('nodes', given.nodes ?? last?.nodes ?? 1, 1)
  const worldSize = integerOption('worldSize', given.worldSize ?? last?.worldSize ?? 1, 1)
  const usual =
    worldSize === last?.worldSize && nodes === last.nodes ? last.localWorldSize : worldSize / nodes
  const localWorldSize = integerOption('localWorldSize', given.localWorldSize ?? usual, 1, worldSize)
  return { nodes, worldSize, localWorldSize }
}

/** Returns the exits of the last launch, once the launcher has ended the session or its workers are gone. */
export async function serveLauncher(launcher: Launcher, job: Supervision): Promise<Exit[]> {
  const id = await runIdOf(launcher, job)
  return id === null ? [exitOf(-1, { exitCode: 1 })] : new Attempts(launcher, job, id).serve()
}

class Attempts {
  readonly #launcher: Launcher
  readonly #job: Supervision
  readonly #id: string
  #world: Sizes
  #restarts = 0
  /** `firstLine`: how many lines of the job's log belong to earlier launches. */
  readonly #launches: (Omit<Launch, 'meetings'> & { exits: Exit[]; firstLine: number })[] = []
  #exits: Exit[] = []
  /** How many lines of the job's log belong to earlier attempts. */
  #linesBefore = 0
  #launch: { workers: SessionLaunch; done: Promise<unknown> } | undefined
  #hasLaunched = false

  constructor(launcher: Launcher, job: Supervision, id: string) {
    this.#launcher = launcher
    this.#job = job
    this.#id = id
    this.#world = launcher.world
  }

  async serve(): Promise<Exit[]> {
    const list = new RunList(scratchFileOf(this.#job.env, 'session'))
    const first = await this.#describe()
    list.add(first.dir)
    this.#job.onRun((dir) => list.add(dir))
    this.#begin(null, false)
    this.#launcher.reply({ ...first, runList: list.path })
    for await (const request of this.#launcher.requests) {
      if (request.type === 'end') return this.#stopWorkers(false).then(() => this.#conclude(request))
      if (request.type === 'exited') this.#exited(exitOf(request.rank, request))
      else if (request.type === 'restart') await this.#answer(this.#restart(request))
      else if (request.type === 'request-stop') this.#job.stopRequest.request()
      else if (request.type === 'stop') void this.#launch?.workers.stop(request.isInterrupt === true)
      else {
        this.#job.stopRequest.close()
        const workers = new SessionLaunch(this.#job)
        const done = this.#answer(this.#run(workers, request).finally(() => (this.#launch = undefined)))
        this.#launch = { workers, done }
      }
    }
    await this.#stopWorkers(true)
    // The launcher may have died before it could remove the file.
    if (list.path !== undefined) removeFile(list.path)
    await waitForOrphans(this.#job.env)
    return this.#conclude({})
  }

  /** A call of `run()` takes the place of a launch that has had no workers. */
  #begin(call: string | null, isRestart: boolean, exits: Exit[] = []): void {
    const [firstLine, last] = [this.#loggedRuns().length, this.#launches.at(-1)]
    const isEmpty = last?.call === null && last.exits.length === 0 && last.firstLine === firstLine
    if (isEmpty) this.#launches.pop()
    this.#launches.push({ call, isRestart: isRestart || (isEmpty && last.isRestart), exits, firstLine })
    this.#exits = exits
  }

  #launchesWithRuns(): Launch[] {
    const lines = this.#loggedRuns()
    return this.#launches.map(({ firstLine, ...launch }, i) => {
      const own = lines.slice(firstLine, this.#launches[i + 1]?.firstLine)
      return { ...launch, meetings: [...new Set(own.flatMap(({ meeting }) => meeting || []))] }
    })
  }

  #answer(result: Promise<object>): Promise<void> {
    return result.then(this.#launcher.reply, this.#launcher.refuse)
  }

  async #stopWorkers(mayBeInterrupted: boolean): Promise<void> {
    await Promise.all([this.#launch?.workers.stop(mayBeInterrupted), this.#launch?.done])
  }

  #exited(exit: Exit): void {
    if (exit.exit === null && exit.signal === null)
      return say(`exited() got no exit code or signal for rank ${exit.rank}, so its outcome is unknown`)
    this.#exits.push(exit)
    this.#job.exited(exit)
  }

  async #describe(): Promise<Attempt> {
    const [id, job, { inherited, nproc }] = [this.#id, this.#job, this.#launcher]
    // As under torchrun, a higher count continues the run, whatever name and config the script passes.
    const jobEnv = { ...job.env, TORCHELASTIC_RESTART_COUNT: String(this.#restarts) }
    const own = await rankZeroVariables(this.#launcher, this.#world)
    const env = { ...jobEnv, ...own }
    // These variables end up in command lines, which other users can read.
    const isPublicSetting = (name: string, value = ''): boolean =>
      name.startsWith('RANKZERO_') && !holdsSecret(name, nproc.secrets) && withoutSecrets(value) === value
    const added = Object.entries(env)
      .flatMap(([name, value]) =>
        name in own || isPublicSetting(name, value) || value !== inherited[name] ? name : [],
      )
      .filter((name) => name !== 'RANKZERO_CLI') // Another image has its own.
    return { id, dir: job.runDir ?? join(job.env['RANKZERO_DIR'] ?? '', id), env, jobEnv, added }
  }

  async #restart(world: World): Promise<Attempt> {
    const sizes = sizesOf(world, this.#world)
    const { nodeRank, world: first } = this.#launcher
    if (sizes.nodes <= nodeRank || (sizes.nodes > 1 && first.nodes === 1)) {
      const why = `a session that was opened as node ${nodeRank} of ${first.nodes} cannot have ${sizes.nodes}`
      throw new RankzeroError('USAGE', why, 'end it, and open another one that resumes the key')
    }
    this.#world = sizes
    this.#begin(null, true)
    this.#linesBefore = this.#loggedRuns().length
    this.#restarts++
    this.#job.stopRequest.close()
    this.#job.restarted()
    return await this.#describe()
  }

  async #run(workers: SessionLaunch, request: RunRequest): Promise<RunResult> {
    const [{ nodes, worldSize, localWorldSize }, { nodeRank, nproc }] = [this.#world, this.#launcher]
    if (nodeRank > 0 && nodes * localWorldSize !== worldSize)
      throw new RankzeroError(
        'USAGE',
        'run() cannot number the workers of unequal nodes',
        'start them with env()',
      )
    const { env } = await this.#describe()
    const path = env['PYTHONPATH']?.split(delimiter) ?? []
    for (const [name, value] of Object.entries(request.env)) env[name] = value ?? undefined
    if ('PYTHONPATH' in request.env) {
      const used = (dir: string | null): string | null => path.find((one) => one === dir) ?? null
      env['PYTHONPATH'] = pythonPath(env['PYTHONPATH'], {
        taker: used(takerDir()),
        python: used(pythonDir()),
      })
    }
    env['RANKZERO_PARENT_PID'] = String(process.pid)
    // Other launches may log to another run or node than that of our files, so they record their own output.
    if (nodes === 1 && !this.#hasLaunched) env['RANKZERO_CAPTURE'] = nproc.env['RANKZERO_CAPTURE']
    const envs = Array.from({ length: localWorldSize }, (_, i) =>
      rankEnv(env, nodeRank * localWorldSize + i, {}),
    )
    this.#begin(JSON.stringify(request), false, workers.exits)
    this.#hasLaunched = true
    try {
      const result = await workers.run({ ...nproc, ...(nodes > 1 && { console: 'raw' }), request, envs })
      return { ...result, runs: await this.#job.idsOf(this.#launchesWithRuns().at(-1)?.meetings ?? []) }
    } catch (error) {
      this.#exits.push(exitOf(-1, { exitCode: error instanceof RankzeroError ? error.exit : 1 }))
      throw error
    }
  }

  #loggedRuns(): JobRun[] {
    const { env } = this.#job
    return readJobRuns(jobRunsPath(env, env['RANKZERO_MEETING'] ?? ''), env['RANKZERO_SUPERVISOR'])
  }

  /** Success needs evidence: the exits of all workers here, or the launcher's report. */
  #conclude(end: ProcessExit & { isUnused?: boolean }): Exit[] {
    const [exits, job, own] = [this.#exits, this.#job, exitOf(-1, { ...end, pid: 0, killed: false })]
    // A `restart()` without workers after it has repaired nothing.
    const launches = this.#launchesWithRuns().filter((one) => one.exits.length + one.meetings.length > 0)
    const status = own.signal !== null ? 'killed' : own.exit ? 'failed' : 'finished'
    this.#launcher.concluded(conductOf(launches, status))
    if (own.signal !== null) job.stopped(own.signal as NodeJS.Signals)
    else if (own.exit) job.report(own.exit)
    if (own.signal !== null || own.exit) return [...exits, own]
    const ranks = new Set(exits.map(({ rank }) => rank))
    if (exits.some(isFailure) || ranks.size >= this.#world.localWorldSize) return exits
    // A worker can fail after it has ended its run.
    const last = new Map(
      this.#loggedRuns()
        .slice(this.#linesBefore)
        .map((line) => [line.rank, line.failed]),
    )
    if ([...last.values()].includes(true)) return [...exits, exitOf(-1, { exitCode: 1 })]
    if (end.isUnused === true && !this.#hasLaunched && own.exit === null) job.withdraw()
    job.report(own.exit)
    return exits
  }
}

const exitOf = (rank: number, { pid, exitCode, signalCode, killed }: ProcessExit): Exit => ({
  rank,
  pid: pid ?? 0,
  exit: exitCode ?? null,
  signal: signalCode ?? null,
  stopped: killed === true,
})

/** Other nodes learn it from the head, which has the lock on the key by then. */
async function runIdOf(launcher: Launcher, job: Supervision): Promise<string | null> {
  const until = monotonicMs() + HEAD_SESSION_MS
  while (job.runId() === null && !launcher.isGone() && monotonicMs() < until) await sleep(RUN_NAME_POLL_MS)
  const id = job.runId()
  if (id !== null) return id
  const remedy = 'open one on node 0 with the same head, project and key, and share its dir or secretFile'
  launcher.refuse(
    new RankzeroError('TIMEOUT', `no session of this job was found on ${launcher.head}`, remedy),
  )
  return null
}

async function rankZeroVariables(
  { pid, nodeRank, head }: Launcher,
  world: Sizes,
): Promise<NodeJS.ProcessEnv> {
  const [local, node] = [String(world.localWorldSize), String(nodeRank)]
  return {
    ...workerEnv({}, 0, world.worldSize, world.nodes === 1 ? await freePort() : MASTER_PORT),
    ...(head !== null && { MASTER_ADDR: head }),
    LOCAL_WORLD_SIZE: local,
    RANKZERO_LOCAL_WORLD_SIZE: local,
    NODE_RANK: node,
    RANKZERO_NODE_RANK: node,
    RANKZERO_PARENT_PID: String(pid),
  }
}

/** Waits for the workers of a dead launcher. */
async function waitForOrphans(env: NodeJS.ProcessEnv): Promise<void> {
  const { RANKZERO_SUPERVISOR: mark, RANKZERO_MEETING: job = '' } = env
  while (mark !== undefined) {
    const loggers = readJobLog(jobRunsPath(env, job), mark).filter((line) => 'home' in line)
    // Before `init()`, only its environment shows whose worker a process is. Our daemons may inherit that.
    const starting = listProcesses()
      .filter(({ pid }) => procFile(`${pid}/environ`).includes(`RANKZERO_SUPERVISOR=${mark}\0`))
      .filter(({ argv }) => !argv().includes('--meeting') && !argv().includes('storer'))
      .map(({ pid }) => ({ pid, start: procStart(pid) }))
    const worker = [...loggers, ...starting].find(({ pid, start }) => isRunning(pid, start))
    if (worker === undefined) return
    while (isRunning(worker.pid, worker.start)) await sleep(RUN_NAME_POLL_MS)
  }
}
