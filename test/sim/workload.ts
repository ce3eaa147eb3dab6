/**
 * What a job does besides training one group of ranks: other roles, a pool, relaunches, rewinds, forks.
 *
 * Planned from a random stream of its own, so a seed means the same cluster and faults with or without it.
 */
import type { CallFeature } from './call-law.ts'
import { planForks, type Fork } from './forks.ts'
import type { Job, Life } from './job.ts'
import type { Knob } from './knobs.ts'
import { Random } from './random.ts'
import type { Plan } from './scenario.ts'
import type { Stepless } from './stepless.ts'
import type { World } from './world.ts'

export interface Workload {
  /** A second role that logs the same metric names, with its own ranks and steps. */
  rollout: { at: number; ranks: number; steps: number } | null
  /** Processes with `rank="auto"`. All of them log from step 0. */
  pool: { at: number; steps: number; killedAfter: number | null }[]
  /** A role's ranks are killed and start again, `back` steps earlier. */
  relaunches: Relaunch[]
  forks: Fork[]
  /** The default role passes no steps. */
  stepless?: Stepless
}

interface Relaunch {
  at: number
  role: 'default' | 'rollout'
  /** Null keeps the world size. */
  worldSize: number | null
  back: number
  /** Whether the new ranks call `resume(step)`. If they do, they stop before the abandoned steps end. */
  rewinds: boolean
  /** They load a state instead: that of this rank, modulo the world size. */
  stateOf?: number
}

/** What a workload can bring about in the rows. The tests require that each occurs. */
export const FEATURES = ['roles', 'pool', 'grown', 'shrunk', 'rewind', 'state', 'forks'] as const
export type Feature = (typeof FEATURES)[number] | CallFeature

export const PLAIN: Workload = { rollout: null, pool: [], relaunches: [], forks: [] }

export function planWorkload(
  seed: number,
  knobs: readonly Knob[],
  { ranks, steps, pace, knobs: faults }: Pick<Plan, 'ranks' | 'steps' | 'pace' | 'knobs'>,
): Workload {
  const random = new Random(seed, 5)
  const has = (knob: Knob): boolean => knobs.includes(knob)
  const during = (from: number): number => Math.round((from + (0.9 - from) * random.next()) * steps * pace)
  const rollout = has('roles')
    ? { at: during(0), ranks: random.between(1, 2), steps: random.between(2, 6) }
    : null
  const pool = Array.from({ length: has('pool') ? random.between(2, 3) : 0 }, () => ({
    at: during(0),
    steps: random.between(1, 4),
    killedAfter: random.chance(0.3) ? 2 * pace : null,
  }))
  const relaunches: Relaunch[] = []
  if (has('resize')) {
    const worldSize = random.pick([1, 2, 3, 4].filter((size) => size !== ranks))
    const rewinds = has('rewind') && random.chance(0.5)
    relaunches.push({ at: during(0.3), role: 'default', worldSize, back: random.between(0, 4), rewinds })
  }
  if (has('rewind') && !relaunches.some(({ rewinds }) => rewinds)) {
    const back = random.between(2, 6)
    relaunches.push(
      rollout !== null && random.chance(0.5)
        ? {
            at: rollout.at + (rollout.steps - 1) * pace,
            role: 'rollout',
            worldSize: null,
            back,
            rewinds: true,
          }
        : { at: during(0.5), role: 'default', worldSize: null, back, rewinds: true },
    )
  }
  const rewind = relaunches.find(({ role, rewinds }) => role === 'default' && rewinds)
  if (rewind !== undefined && random.chance(0.6)) rewind.stateOf = random.below(4)
  // The oracle of forks knows one role.
  const isAlone = rollout === null && pool.length === 0
  if (!has('fork') || !(isAlone || random.chance(0.3))) return { rollout, pool, relaunches, forks: [] }
  const byState = rewind?.stateOf !== undefined || random.chance(0.6)
  const forks = planForks(random, byState, faults.includes('kill-aggregator'))
  return { ...PLAIN, relaunches: relaunches.filter(({ role }) => role === 'default'), forks }
}

/** Schedules `workload` in `job`. Whatever is due after the job has ended does not happen. */
export function runWorkload({ rollout, pool, relaunches }: Workload, job: Job, world: World): void {
  const { nodes } = job.plan
  const whileTraining = (at: number, act: () => void): void => {
    world.at(at, null, () => {
      if (job.isTraining) act()
    })
  }
  const startRollout = (from: number, until: number, rewinds: boolean): void => {
    const launch = job.nextLaunch()
    for (let rank = 0; rank < rollout!.ranks; rank++) {
      job.start(rank, from, nodes[rank % nodes.length], {
        role: 'rollout',
        worldSize: rollout!.ranks,
        launch,
        until,
        rewinds,
      })
    }
  }
  if (rollout !== null) whileTraining(rollout.at, () => startRollout(0, rollout.steps, false))
  for (const [i, { at, steps, killedAfter }] of pool.entries()) {
    whileTraining(at, () => {
      const part = { role: 'actor', worldSize: 1, launch: -1, until: steps, rewinds: false, pool: true }
      const process = job.start(0, 0, nodes[i % nodes.length], part)
      if (process === null || killedAfter === null) return
      world.after(killedAfter, null, () => world.kill(process, 'SIGKILL'))
    })
  }
  for (const { at, role, worldSize, back, rewinds, stateOf } of relaunches) {
    whileTraining(at, () => {
      const old = job.lives.filter(({ part }) => part.role === role)
      if (old.length === 0 || job.restarts > 0) return
      const saved = stateOf === undefined ? undefined : checkpointOf(job, stateOf, back)
      const from = saved?.step ?? Math.max(0, lowestStep(old) - back)
      job.relaunch(role, () => {
        if (role === 'rollout') return startRollout(from, from + 2, rewinds)
        job.launch(
          worldSize ?? job.worldSize,
          from,
          rewinds,
          rewinds ? from + 2 : job.plan.steps,
          saved?.state,
        )
      })
    })
  }
}

/** One of a rank's last states. None from before a restart, whose own rewind it would undo. */
function checkpointOf(
  { current, lives }: Job,
  rank: number,
  back: number,
): Life['states'][number] | undefined {
  const { states } = current[rank % current.length]!
  const hasRestarted = lives.filter(({ part }) => part.role === 'default').length > current.length
  return hasRestarted ? undefined : states.at(-Math.min(states.length, 1 + back))
}

/** The step that every rank of the latest launch among `lives` has reached. */
function lowestStep(lives: readonly Life[]): number {
  const { launch } = lives.at(-1)!.part
  return Math.min(...lives.filter(({ part }) => part.launch === launch).map(({ step }) => step))
}
