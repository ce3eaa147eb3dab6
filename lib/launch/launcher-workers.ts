/** The workers of a session: the launcher starts them, and tells the supervisor what becomes of them. */
import { join } from 'node:path'
import { monotonicMs, sleep } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { isRunning, listProcesses, procFile, procStart } from '../base/platform.ts'
import { jobRunsPath, readJobLog } from '../journal/job-runs.ts'
import { freePort, workerEnv } from './command.ts'
import type { Exit } from './core-outcome.ts'
import { wholeOption } from './declared.ts'
import type { Supervision } from './job.ts'
import { HEAD_SESSION_MS, RUN_NAME_POLL_MS } from './limits.ts'
import type { Attempt, ProcessExit, Request, World } from './session-types.ts'

/** PyTorch's default. */
const MASTER_PORT = 29_500

export interface Launcher {
  pid: number
  nodes: number
  nodeRank: number
  /** Host of node 0, if there are several. */
  head: string | null
  world: Sizes
  /** They end early if the launcher dies. */
  requests: AsyncIterable<Request>
  isGone(): boolean
  reply(answer: Attempt | RankzeroError): void
}

type Sizes = Record<keyof World, number>

/** @throws RankzeroError USAGE. */
export function sizesOf(given: World, nodes: number, last?: Sizes): Sizes {
  const worldSize = wholeOption('worldSize', given.worldSize ?? last?.worldSize ?? 1, 1)
  const usual = worldSize === last?.worldSize ? last.localWorldSize : worldSize / nodes
  return {
    worldSize,
    localWorldSize: wholeOption('localWorldSize', given.localWorldSize ?? usual, 1, worldSize),
  }
}

/** Returns the exits of the last attempt, once the launcher has ended the session or its workers are gone. */
export async function serveLauncher(launcher: Launcher, job: Supervision): Promise<Exit[]> {
  const id = await runIdOf(launcher, job)
  if (id === null) return [exitOf(-1, { exitCode: 1 })]
  let [world, restarts] = [launcher.world, 0]
  const exits: Exit[] = []
  const begin = async (): Promise<void> => {
    const env = await attemptEnv(launcher, job.env, world, restarts)
    launcher.reply({ id, dir: job.runDir ?? join(job.env['RANKZERO_DIR'] ?? '', id), env })
  }
  await begin()
  for await (const request of launcher.requests) {
    if (request.type === 'exited') {
      const exit = exitOf(request.rank, request)
      exits.push(exit)
      job.exited(exit)
    } else if (request.type === 'end') {
      if (request.signalCode != null) job.stopped(request.signalCode as NodeJS.Signals)
      return (request.signalCode ?? request.exitCode) == null ? exits : [...exits, exitOf(-1, request)]
    } else {
      try {
        world = sizesOf(request, launcher.nodes, world)
      } catch (error) {
        launcher.reply(error as RankzeroError)
        continue
      }
      restarts++
      exits.length = 0
      job.restarted()
      await begin()
    }
  }
  return (await outliveWorkers(job.env)) ? exits : [...exits, exitOf(-1, { signalCode: 'SIGHUP' })]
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
  launcher.reply(new RankzeroError('TIMEOUT', `no session of this job was found on ${launcher.head}`, remedy))
  return null
}

async function attemptEnv(
  { pid, nodeRank, head }: Launcher,
  env: NodeJS.ProcessEnv,
  world: Sizes,
  restarts: number,
): Promise<NodeJS.ProcessEnv> {
  const [local, node] = [String(world.localWorldSize), String(nodeRank)]
  return {
    ...workerEnv(env, 0, world.worldSize, head === null ? await freePort() : MASTER_PORT),
    ...(head !== null && { MASTER_ADDR: head }),
    LOCAL_WORLD_SIZE: local,
    RANKZERO_LOCAL_WORLD_SIZE: local,
    NODE_RANK: node,
    RANKZERO_NODE_RANK: node,
    RANKZERO_PARENT_PID: String(pid),
    // As under torchrun, a higher count continues the run, whatever name and config the script passes.
    TORCHELASTIC_RESTART_COUNT: String(restarts),
  }
}

/** Waits for the workers of a dead launcher, and returns whether any has called `init()`. */
async function outliveWorkers(env: NodeJS.ProcessEnv): Promise<boolean> {
  const { RANKZERO_SUPERVISOR: mark, RANKZERO_MEETING: job = '' } = env
  while (mark !== undefined) {
    const loggers = readJobLog(jobRunsPath(env, job), mark).filter((line) => 'home' in line)
    // Before `init()`, only its environment shows whose worker a process is. Our daemons may inherit that.
    const starting = listProcesses()
      .filter(({ pid }) => procFile(`${pid}/environ`).includes(`RANKZERO_SUPERVISOR=${mark}\0`))
      .filter(({ argv }) => !argv().includes('--meeting') && !argv().includes('storer'))
      .map(({ pid }) => ({ pid, start: procStart(pid) }))
    const worker = [...loggers, ...starting].find(({ pid, start }) => isRunning(pid, start))
    if (worker === undefined) return loggers.length > 0
    while (isRunning(worker.pid, worker.start)) await sleep(RUN_NAME_POLL_MS)
  }
  return false
}
