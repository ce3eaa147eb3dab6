/** What probes add to `health`, which otherwise knows only what ranks log. Pure. */
import type { Launch, ObservedProcess } from './types.ts'

/** A main thread that uses this part of a core is working. A loop that polls and sleeps uses far less. */
const BUSY_SHARE = 0.05
const PROGRESS_COUNTERS = ['steps', 'batches', 'forwards', 'backwards', 'collectives']

/** The newest launch of one role. */
export interface RoleActivity {
  /** It has a process group, so findings tell whether it hangs. */
  isGrouped: boolean
  /** For each rank that has a probe, when it last showed work. */
  workedAt: ReadonlyMap<number, number>
}

interface Mark {
  progress: number
  cpuMs: number
  at: number
  workedAt: number
}

export class Activity {
  readonly #marks = new WeakMap<ObservedProcess, Mark>()

  /** By role. Work is detected by the change since the previous call. */
  update(launches: readonly Launch[]): Map<string, RoleActivity> {
    const newest = new Map(launches.map((launch) => [launch.role, launch]))
    const activityOf = ({ processes }: Launch): RoleActivity => ({
      isGrouped: processes.length > 1 && processes.some(({ counters }) => (counters['group'] ?? 0) > 0),
      workedAt: new Map(processes.map((process) => [process.rank, this.#workedAt(process)])),
    })
    return new Map([...newest].map(([role, launch]) => [role, activityOf(launch)]))
  }

  #workedAt(process: ObservedProcess): number {
    const { counters, os, observedAt: at } = process
    const progress = PROGRESS_COUNTERS.reduce((sum, name) => sum + (counters[name] ?? 0), os.ioBytes ?? 0)
    const cpuMs = os.mainCpuMs ?? 0
    const last = this.#marks.get(process)
    const isIdle = last?.progress === progress && cpuMs - last.cpuMs <= BUSY_SHARE * (at - last.at)
    const workedAt = isIdle ? last.workedAt : at
    this.#marks.set(process, { progress, cpuMs, at, workedAt })
    return workedAt
  }
}
