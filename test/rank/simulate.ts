/** Plays a launch script against the logs of its nodes. */
import type { Env } from '../../lib/rank/index.ts'
import { decideStep, launchKey, type StepRecord } from '../../lib/rank/steps.ts'
import { random } from '../scenario/harness.ts'
import { byHand, byMpirun, byTorchrun, JobLog } from './job-log.ts'
import { faultsOf, generate, optionsOf, ranksOf, type Line, type Outcome, type Script } from './scripts.ts'

function envOf({ by, world, port }: Line, nodes: number, at: number, n: number, attempt: number): Env {
  const plain = byHand(n, world, port + 10 * attempt, world / nodes)
  if (by === 'python' || by === 'hand') return by === 'hand' ? plain : {}
  if (by === 'mpirun') return byMpirun(n, world, at)
  return byTorchrun(plain, at, attempt, by === 'standalone' ? `id${at}` : 'none')
}

/** Nodes whose Slurm steps share their decisions. */
export function nodesOfSteps(hasSupervisor: (node: number) => boolean = () => true): JobLog[] {
  const [logs, records] = [[new JobLog('a'), new JobLog('b')], [] as StepRecord[]]
  for (const [node, log] of logs.entries()) {
    log.decide = (claim) => {
      const all = logs.map(({ events, exited }, i) => ({ events, exited, hasSupervisor: hasSupervisor(i) }))
      const [own, others] = [all[node]!, all.toSpliced(node, 1)]
      const key = launchKey(own, claim)
      const known = records.find((record) => record.key === key)
      if (!known) records.push({ key, claim, ...decideStep({ own, others, records }, claim) })
      return (known ?? records.at(-1)!).decision
    }
  }
  return logs
}

/**
 * Ranks call `init()` in any order, and may exit before the next one calls it.
 * @param nodeOf Makes each line a Slurm step, and says where its ranks are.
 */
export function simulate(
  { lines, nodes, parent, resumed }: Script,
  seed: number,
  nodeOf?: (line: number, rank: number) => number,
): { logs: JobLog[]; runs: Outcome[] } {
  const [next, logs] = [random(seed), nodeOf ? nodesOfSteps() : [new JobLog('a'), new JobLog('b')]]
  const runs = new Map<string, Outcome>()
  let waiting: (() => void)[] = []
  if (parent) logs[0]!.init({})
  for (const [at, line] of lines.entries()) {
    for (const attempt of line.restarts ? [0, 1] : [0]) {
      const exits: (() => void)[] = []
      const ranks = Array.from({ length: ranksOf(line) }, (_, n) => n)
      for (const n of ranks.sort(() => next() - 0.5)) {
        const log = logs[nodeOf?.(at, n) ?? (nodes === 2 ? n : 0)]!
        const { name, config } = optionsOf(line, n)
        const placed = log.init({
          env: envOf(line, nodes, at, n, attempt),
          args: line.args,
          script: line.script,
          code: { name },
          config,
          resumes: resumed ? 'job' : '',
          role: line.role ?? '',
          kind: line.dropIn ? 'drop-in' : 'script',
          under: parent ? 'parent' : '',
          ...(nodeOf && { step: `${at}`, nodes: Math.min(2, line.world), master: '' }),
        })
        const [run, id] = [runs.get(placed.base), `${at}.${attempt}`]
        runs.set(placed.base, { ...run, [id]: (run?.[id] ?? 0) + 1 })
        const fails = line.fails || (line.restarts && attempt === 0)
        const exit = () => log.exit(placed, !fails ? 0 : next() < 0.5 ? 1 : null)
        if (!line.background && next() < 0.3) exit()
        else exits.push(exit)
      }
      if (line.background) waiting = exits
      else for (const exit of exits) exit()
    }
    if (!line.background) for (const exit of waiting.splice(0)) exit()
  }
  return { logs, runs: [...runs.values()] }
}

/** Describes the first of `count` random scripts with a wrong outcome; null if there is none. */
export function firstFault(count: number): string | null {
  for (let seed = 1; seed <= count; seed++) {
    const script = generate(seed)
    const faults = faultsOf(script, simulate(script, seed).runs)
    if (faults.length > 0) return `seed ${seed}: ${faults.join('; ')}: ${JSON.stringify(script)}`
  }
  return null
}
