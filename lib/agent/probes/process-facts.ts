/** What /proc says about a probed process. It needs no ptrace rights and no cooperation of the process. */
import { procFile, statOf } from '../../base/platform.ts'
import type { ProcStat } from '../../base/proc-stat.ts'
import type { ProcessFacts } from '../../record/diagnosis.ts'

/** /proc counts time in units of USER_HZ, which is 100 on every architecture that Node supports. */
const MS_PER_TICK = 10

/** @param stat That of the process, if the caller has just read it. */
export function processFacts(pid: number, stat: ProcStat | null = null): ProcessFacts {
  const mainThread = `${pid}/task/${pid}`
  const [whole, main] = [stat ?? statOf(pid), statOf(mainThread)]
  const status = procFile(`${pid}/status`)
  // Anonymous memory where the kernel tells it: journals and memory-mapped datasets are no leak.
  const rssKiB = (/^RssAnon:\s+(\d+)/m.exec(status) ?? /^VmRSS:\s+(\d+)/m.exec(status))?.[1]
  const io = /^rchar: (\d+)\nwchar: (\d+)/.exec(procFile(`${mainThread}/io`))
  const delayNs = /^\d+ (\d+)/.exec(procFile(`${mainThread}/schedstat`))?.[1]
  return {
    ...(whole !== null && { state: whole.state, cpuMs: whole.cpuTicks * MS_PER_TICK }),
    ...(main !== null && { mainCpuMs: main.cpuTicks * MS_PER_TICK }),
    ...(delayNs !== undefined && { runDelayMs: Math.round(Number(delayNs) / 1e6) }),
    ...(rssKiB !== undefined && { rssBytes: Number(rssKiB) * 1024 }),
    ...(io !== null && { ioBytes: Number(io[1]) + Number(io[2]) }),
  }
}
