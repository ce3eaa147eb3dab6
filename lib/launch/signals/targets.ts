import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { hostName, listProcesses } from '../../base/platform.ts'
import { SLURM_ANSWER_MS } from '../limits.ts'
import { messageOf } from '../../base/errors.ts'
import { stepOf, targetsOf, type ProcessNode, type Target } from './core-targets.ts'
import { say } from '../../base/terminal.ts'

const run = promisify(execFile)

/** Sends TERM once to what COMMAND's process stands for; a process that is gone meanwhile is none. */
export function stop(pid: number, env: NodeJS.ProcessEnv, choose = targetsOf): void {
  for (const target of choose(treeOf(pid))) {
    if (target.srun) void stopStep(target, env)
    else term(target.pid)
  }
}

/** The tasks of its step get TERM, and time as Slurm gives it; srun itself would kill them. */
async function stopStep({ pid }: Target, env: NodeJS.ProcessEnv): Promise<void> {
  const options = { env, timeout: SLURM_ANSWER_MS }
  try {
    const { stdout } = await run('scontrol', ['show', 'step'], options)
    const step = stepOf(stdout, hostName(), pid)
    if (step === null) return term(pid)
    await run('scancel', ['--signal=TERM', step], options)
  } catch (error) {
    say(`cannot signal the Slurm job step (${messageOf(error).split('\n')[0]}): `
      + 'signaling srun instead, which kills its tasks')
    term(pid)
  }
}

const term = (pid: number): void => signalProcess(pid, 'SIGTERM')

export function signalProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal)
  } catch {
    // It has just gone.
  }
}

/** What lives below a process now. */
export function treeOf(root: number): ProcessNode {
  const all = listProcesses()
  const node = (pid: number): ProcessNode => {
    const found = all.find((one) => one.pid === pid)
    const children = all.filter(({ parent }) => parent === pid).map((child) => node(child.pid))
    return { pid, name: found?.name ?? '', args: found?.argv().slice(1) ?? [], children }
  }
  return node(root)
}
