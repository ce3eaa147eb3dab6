/** The programs that a worker's shell has started. They are part of the worker, and may outlive the shell. */
import { constants } from 'node:os'
import { isRunning, procFile, procLink, procStart } from '../../base/platform.ts'
import { WRAPPERS } from '../../rank/index.ts'
import { isDaemon, targetsOf, type ProcessNode, type Target } from './core-targets.ts'
import { signalProcess, treeOf } from './targets.ts'

export class Programs {
  /** Their start times by PID, which may be reused. */
  readonly #known = new Map<number, number>()
  readonly #signaled = new Set<number>()

  get running(): number[] {
    return [...this.#known].flatMap(([pid, start]) => (isRunning(pid, start) ? pid : []))
  }

  /** Whether all that still run have got TERM from rankzero, and so may be saving a checkpoint. */
  get areSignaled(): boolean {
    return this.running.every((pid) => this.#signaled.has(pid))
  }

  /** Call it before the shell exits, when its children get another parent. */
  track(shell: ProcessNode): void {
    for (const { pid } of below(shell, isWrapper)) this.#known.set(pid, procStart(pid))
  }

  /** Tracks the programs, and returns the processes to which TERM is to be sent, parents first. */
  readonly targetsOf = (shell: ProcessNode): Target[] => {
    this.track(shell)
    const usual = targetsOf(shell)
    const hasLauncher = usual.some(({ pid }) => pid !== shell.pid)
    const programs = hasLauncher ? [] : below(shell, (one) => isWrapper(one) && diesOfTerm(one.pid))
    // A reader such as tee ends with its input, and must not break the pipe of a program that is saving.
    const written = new Set(programs.flatMap(({ pid }) => [pipeOf(pid, 1), pipeOf(pid, 2)]))
    const isReader = ({ pid }: ProcessNode): boolean => pipeOf(pid, 0) !== null && written.has(pipeOf(pid, 0))
    for (const { pid } of [...usual, ...programs]) this.#signaled.add(pid)
    return [...usual, ...programs.filter((one) => !isReader(one)).map(({ pid }) => ({ pid, srun: false }))]
  }

  /** Also kills what they have started. */
  kill(): void {
    const trees = this.running.map(treeOf)
    for (const { pid } of trees.flatMap((tree) => [tree, ...below(tree, () => true)]))
      signalProcess(pid, 'SIGKILL')
  }
}

const isWrapper = ({ name }: ProcessNode): boolean => WRAPPERS.has(name)

function below(parent: ProcessNode, descends: (one: ProcessNode) => boolean): ProcessNode[] {
  if (!descends(parent)) return []
  return parent.children.filter((one) => !isDaemon(one)).flatMap((one) => [one, ...below(one, descends)])
}

/** False if it has a trap, which may forward the signal, or if that is unknown. */
function diesOfTerm(pid: number): boolean {
  const masks = [...procFile(`${pid}/status`).matchAll(/^Sig(?:Cgt|Ign):\s*(\w+)/gm)]
  const bit = 1n << BigInt(constants.signals.SIGTERM - 1)
  return masks.length > 0 && masks.every(([, mask]) => (BigInt(`0x${mask}`) & bit) === 0n)
}

function pipeOf(pid: number, fd: number): string | null {
  const target = procLink(`${pid}/fd/${fd}`)
  return target.startsWith('pipe:') ? target : null
}
