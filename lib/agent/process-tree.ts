/** Looks in /proc for the processes around a rank. Without /proc nothing is found. */
import { procFile, procNames, statOf } from '../base/platform.ts'
import { LAUNCHER_NAMES, WRAPPERS } from '../rank/index.ts'

/** Children of a Python process that are not workers. */
const MULTIPROCESSING_HELPER = /multiprocessing\.resource_tracker/

export const parentOf = (pid: number): number | null => statOf(pid)?.parent ?? null

/** A launcher, and its child that is a given rank or a wrapper around that rank. */
export interface Launch { launcher: number; child: number }

/** Null unless a known launcher or Python's multiprocessing started the process. */
export function launchOf(pid: number): Launch | null {
  const command = procFile(`${pid}/cmdline`)
  for (let child = pid, launcher = parentOf(pid); launcher !== null;) {
    const stat = statOf(launcher)
    if (stat === null) return null
    const isWorker = child === pid
      && (command.includes('--multiprocessing-fork') || command === procFile(`${launcher}/cmdline`))
    if (isWorker || LAUNCHER_NAMES.has(stat.name)) return { launcher, child }
    if (!WRAPPERS.has(stat.name)) return null
    child = launcher
    launcher = stat.parent
  }
  return null
}

/**
 * Whether the launcher has a live child other than the `exiting` ones. A launcher that is PID 1 also adopts
 * our daemons and other orphans; those do not count.
 */
export function hasOtherWorkers(launcher: number, exiting: ReadonlySet<number>): boolean {
  const pids = procNames('').map(Number).filter((pid) => pid > 0 && !exiting.has(pid))
  return pids.some((pid) => {
    const stat = statOf(pid)
    if (stat?.parent !== launcher || stat.state === 'Z') return false
    const command = procFile(`${pid}/cmdline`)
    return !MULTIPROCESSING_HELPER.test(command) && !/\0(?:agent|aggregator)\0--meeting\0/.test(command)
  })
}
