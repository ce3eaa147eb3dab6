/** Random launch scripts, and the runs that guarantee 8 promises for them. */
import { random } from '../scenario/harness.ts'

/** One line of a launch script. */
export interface Line {
  by: 'python' | 'torchrun' | 'standalone' | 'mpirun' | 'hand'
  world: number
  port: number
  args: string[]
  name?: string | undefined
  key?: string | undefined
  config?: string | undefined
  role?: string
  /** Each rank adds its number to the name and the config. */
  perRank?: boolean
  rankZeroOnly?: boolean
  dropIn?: boolean
  fails?: boolean
  /** Its first attempt fails, and torchrun starts a second. */
  restarts?: boolean
  /** It stays alive until the next line has exited. */
  background?: boolean
}

export interface Script {
  lines: Line[]
  nodes: 1 | 2
  /** A process with an open run starts the script. */
  parent: boolean
}

export function generate(seed: number): Script {
  const next = random(seed)
  const pick = <T>(...list: T[]): T => list[Math.floor(next() * list.length)]!
  const nodes = pick<1 | 2>(1, 1, 1, 2)
  const parent = nodes === 1 && next() < 0.15
  const [count, rankZeroOnly] = [pick(2, 3, 4, 5), next() < 0.3]
  const lines: Line[] = []
  for (let i = 0; i < count; i++) {
    const before = lines.at(-1)
    const launchers: Line['by'][] = ['torchrun', 'hand', 'standalone', 'mpirun', 'python']
    const by = pick(...launchers.slice(0, nodes === 2 ? 2 : parent ? 4 : 5))
    const world = by === 'python' ? 1 : nodes === 2 ? 2 : parent ? pick(2, 3) : pick(1, 2, 3)
    const isRetry = before?.fails === true && next() < 0.7
    const perRank = next() < 0.15
    const line: Line = {
      by,
      world,
      port: 0,
      args: isRetry ? [...before.args, ...pick([], ['--resume'])] : [pick('a', 'b', 'c')],
      name: pick(undefined, undefined, 'a', 'b'),
      key: before?.background ? undefined : pick(undefined, undefined, undefined, 'k', `k${i}`),
      config: perRank ? `own${i}` : pick(undefined, 'x', 'x', 'y'),
      perRank,
      rankZeroOnly: nodes === 2 ? rankZeroOnly : next() < 0.3,
      fails: next() < 0.25,
      restarts: nodes === 1 && (by === 'torchrun' || by === 'standalone') && next() < 0.2,
    }
    line.dropIn = line.key === undefined && next() < 0.2
    line.background = i < count - 1 && !before?.background && !line.restarts && next() < 0.2
    // Without a launcher, only the port tells late ranks from those of the next launch.
    const isAmbiguous = by === 'hand' || lines.some((one) => one.by === 'hand' && one.rankZeroOnly)
    const needsPort = before?.background || (isAmbiguous && lines.some((one) => one.rankZeroOnly))
    if (needsPort) line.port = i + 1
    const isRole = i > 0 && !before?.background && next() < 0.1
    lines.push(isRole ? { by, world, port: line.port, args: ['eval'], role: 'eval', config: `${i}` } : line)
  }
  return { lines, nodes, parent }
}

/** The attempts in each run, as `<line>.<attempt>`. The first run comes first. */
export function expectedRuns({ lines, parent }: Script): string[][] {
  const runs: string[][] = [[]]
  let last: Line | undefined
  for (const [i, line] of lines.entries()) {
    const isBusy = last?.background === true && last === lines[i - 1]
    const isFirst =
      line.role !== undefined || last === undefined || (!isBusy && continues(last, line, parent))
    if (isFirst && line.role === undefined) last = line
    for (const attempt of line.restarts ? [`${i}.0`, `${i}.1`] : [`${i}.0`]) {
      if (isFirst) runs[0]!.push(attempt)
      else runs.push([attempt])
    }
  }
  return runs
}

function continues(last: Line, line: Line, parent: boolean): boolean {
  const isOther = (mine?: string, theirs?: string) => mine !== undefined && mine !== theirs
  const isRepeat = last.args.every((word, at) => line.args[at] === word)
  if (last.fails && isRepeat && !(last.key !== undefined && isOther(line.key, last.key))) return true
  const isEqual = line.config === last.config || (parent && line.config === undefined)
  const name = last.perRank ? undefined : last.name
  return isEqual && !line.dropIn && !isOther(line.name, name) && !isOther(line.key, last.key)
}
