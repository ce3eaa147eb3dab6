/** Parses /proc/<pid>/stat, as described in proc_pid_stat(5), and the output of `ps`. Pure. */

export interface ProcStat {
  name: string
  /** One letter, such as `R` (running) or `Z` (zombie). */
  state: string
  parent: number
  group: number
  /** Device number of the controlling terminal, 0 without one. */
  terminal: number
  foregroundGroup: number
  /** User and system time of the process and its reaped children, in clock ticks. */
  cpuTicks: number
  /** Clock ticks since boot, 0 when unknown. */
  start: number
  /** Of a zombie, as waitpid() would report it. */
  waitStatus: number
}

/** Null if `text` is not such a file, for example '' after a failed read. */
export function parseProcStat(text: string): ProcStat | null {
  // The name may contain spaces and parentheses.
  const close = text.lastIndexOf(')')
  if (close < 0) return null
  const fields = text.slice(close + 2).split(' ')
  // Numbered as in the manual, where the state is field 3.
  const field = (number: number): number => Number(fields[number - 3]) || 0
  return {
    name: text.slice(text.indexOf('(') + 1, close),
    state: fields[0] ?? '',
    parent: field(4),
    group: field(5),
    terminal: field(7),
    foregroundGroup: field(8),
    cpuTicks: field(14) + field(15) + field(16) + field(17),
    start: field(22),
    waitStatus: field(52),
  }
}

export interface ListedProcess extends Pick<ProcStat, 'name' | 'parent' | 'cpuTicks'> {
  pid: number
  rssBytes: number
  /** From `ps`, it is split at every space. */
  argv: () => string[]
}

export const PS_FIELDS = ['pid', 'ppid', 'state', 'rss', 'time', 'args']

/** Leaves out zombies. CPU time is `minutes:seconds.hundredths` on macOS, and `[days-]hh:mm:ss` on Linux. */
export function parsePs(text: string): ListedProcess[] {
  return text.split('\n').flatMap((line) => {
    const [pid, parent, state = 'Z', rssKiB, time = '', ...argv] = line.trim().split(/ +/)
    if (state.startsWith('Z')) return []
    const [seconds = 0, minutes = 0, hours = 0, days = 0] = time.split(/[-:]/).map(Number).reverse()
    return {
      pid: Number(pid),
      parent: Number(parent),
      name: argv[0]?.split('/').at(-1) ?? '',
      cpuTicks: Math.round(100 * (seconds + 60 * (minutes + 60 * (hours + 24 * days)))),
      rssBytes: 1024 * Number(rssKiB),
      argv: () => argv,
    }
  })
}
