/** Random launch scripts. They start from trainings, and know no rule for the run that a launch gets. */
import { random } from '../scenario/harness.ts'

/** One line of a launch script. */
export interface Line {
  /** Lines with the same number are one training, or its test. rankzero cannot see it. */
  training: number
  by: 'python' | 'torchrun' | 'standalone' | 'mpirun' | 'hand'
  world: number
  port: number
  script: 'train' | 'test'
  args: string[]
  name?: string | undefined
  config?: Record<string, unknown> | undefined
  role?: string
  /** Which ranks call `init()`, and which of them pass the name and the config. */
  ranks: 'all' | 'each with its number' | 'only rank 0 describes' | 'only rank 0'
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
  parent?: boolean
  /** It runs under `--key K --resume allow`. */
  resumed?: boolean
}

type Choose = <const T>(...list: T[]) => T
type Style = Pick<Line, 'ranks' | 'dropIn'> & {
  /** Where the seed of a training shows. Otherwise, it is only in the environment. */
  seedIn: readonly ('args' | 'config' | 'name')[]
  config: 'none' | 'fixed' | 'with options'
}

export function generate(seed: number, only?: Line['by']): Script {
  const next = random(seed)
  const pick: Choose = (...list) => list[Math.floor(next() * list.length)]!
  const nodes = only ? 1 : pick(1, 1, 1, 2)
  const [parent, resumed] = [nodes === 1 && !only && next() < 0.15, next() < 0.3]
  const seedIn = (['args', 'config', 'name'] as const).filter(() => next() < 0.5)
  const ranks = pick(
    'all',
    'each with its number',
    'only rank 0',
    nodes === 1 ? 'only rank 0 describes' : 'all',
  )
  const config = pick(parent ? 'fixed' : 'none', 'fixed', 'with options')
  // A resumed job declares that a training which looks like the previous one is its continuation.
  if (seedIn.length === 0 && resumed) seedIn.push(pick('args', 'config', 'name'))
  const style: Style = { seedIn, config, ranks: parent ? 'all' : ranks, dropIn: !only && next() < 0.2 }
  const launchers: Line['by'][] = ['torchrun', 'hand', 'standalone', 'mpirun', 'python']
  const lines: Line[] = []
  for (let training = 0, count = pick(2, 3); training < count; training++) {
    const by = only ?? pick(...launchers.slice(0, nodes === 2 ? 2 : parent ? 4 : 5))
    const world = by === 'python' ? 1 : nodes === 2 ? 2 : parent ? pick(2, 3) : pick(1, 2, 3)
    const isBeside = lines.at(-1)?.background === true
    const own = linesOf({ training, by, world, port: isBeside ? 100 : 0 }, style, pick)
    const mayRestart = nodes === 1 && (by === 'torchrun' || by === 'standalone')
    if (mayRestart && next() < 0.2) own[0]!.restarts = true
    else own[0]!.background = own.length === 1 && training < count - 1 && !isBeside && next() < 0.4
    lines.push(...own)
  }
  // Without a launcher, only the port tells late ranks from those of the next launch.
  if (style.ranks === 'only rank 0') for (const [at, line] of lines.entries()) line.port = at + 1
  return { lines, nodes, parent, resumed }
}

/** A training with its crashes and retries. It may be given up, or be followed by a test. */
function linesOf(
  start: Pick<Line, 'training' | 'by' | 'world' | 'port'>,
  style: Style,
  pick: Choose,
): Line[] {
  const { seedIn, ranks, dropIn } = style
  const [seed, retries] = [start.training, pick(0, 0, 1, 2)]
  const option = pick(null, '--resume', '--ckpt_path', 'trainer.resume_from_checkpoint=')
  const line = (attempt: number, more: Partial<Line>): Line => {
    const checkpoint = option !== null && attempt > 0 ? `step-${attempt}.pt` : null
    const resume = checkpoint === null ? [] : `${option} ${checkpoint}`.replace('= ', '=').split(' ')
    const config = {
      ...(style.config !== 'none' && { layers: 2 }),
      ...(style.config === 'with options' && { resume: checkpoint }),
      ...(seedIn.includes('config') && { seed }),
    }
    const args = [...(seedIn.includes('args') && seed > 0 ? ['--seed', `${seed}`] : []), ...resume]
    const name = seedIn.includes('name') ? `seed-${seed}` : undefined
    return { ...start, script: 'train', args, name, config, ranks, dropIn, ...more }
  }
  const lines = Array.from({ length: retries }, (_, attempt) => line(attempt, { fails: true }))
  const end = pick('success', 'success', 'test', 'role', 'given up')
  lines.push(line(retries, { fails: end === 'given up' }))
  if (end === 'test') {
    // It may find the newest checkpoint by itself.
    lines.push(line(0, { script: 'test', ...pick({}, { args: [] as string[] }) }))
  }
  if (end === 'role') lines.push(line(0, { script: 'test', role: 'eval', name: undefined, dropIn: false }))
  return lines
}

export const ranksOf = ({ ranks, world }: Line): number => (ranks === 'only rank 0' ? 1 : world)

/** What a rank passes to `init()`. */
export function optionsOf({ ranks, name, config }: Line, rank: number): Pick<Line, 'name' | 'config'> {
  if (ranks === 'each with its number')
    return { name: name && `${name} ${rank}`, config: { ...config, rank } }
  return ranks === 'only rank 0 describes' && rank > 0 ? {} : { name, config }
}

/** How many ranks of each attempt, named `<line>.<attempt>`, have logged to a run. */
export type Outcome = Record<string, number>

const asksToResume = ({ args }: Line): boolean => args.some((word) => /resume|ckpt/.test(word))

export function faultsOf({ lines, nodes, resumed }: Script, runs: readonly Outcome[]): string[] {
  const faults: string[] = []
  const linesIn = (run: Outcome): Line[] => Object.keys(run).map((attempt) => lines[parseInt(attempt)]!)
  for (const [at, line] of lines.entries()) {
    for (const attempt of line.restarts ? [`${at}.0`, `${at}.1`] : [`${at}.0`]) {
      const counts = runs.flatMap((run) => run[attempt] ?? [])
      if (counts.length > 1) faults.push(`launch ${attempt} is torn apart`)
      else if (counts[0] !== ranksOf(line)) faults.push(`values of launch ${attempt} are in no run`)
    }
    const isTraining = (one: Line): boolean => one.training === line.training && one.script === 'train'
    // A rank without the config cannot recognize its retry, and a node does not see failures on the others.
    const maySplit = line.ranks === 'only rank 0 describes' || (nodes === 2 && line.training > 0)
    const retries = lines.filter(isTraining).slice(1)
    const homes = runs.filter((run) => linesIn(run).some(isTraining)).length
    if (resumed || retries.every(asksToResume)) {
      if (!maySplit && homes > 1) faults.push(`training ${line.training} is split`)
    } else if (homes <= retries.length) {
      faults.push(`a retry of training ${line.training} continues its run without asking`)
    }
  }
  for (const run of runs) {
    const trainings = new Set(linesIn(run).flatMap(({ training, role }) => (role ? [] : training)))
    if (trainings.size > 1) faults.push(`trainings ${[...trainings].join()} hide each other`)
    const scripts = new Set(linesIn(run).flatMap(({ script, role }) => (role ? [] : script)))
    if (scripts.size > 1) faults.push('a test joins a training without asking')
  }
  return [...new Set(faults)]
}
