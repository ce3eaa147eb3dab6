/**
 * Stores each rank's mean time per step and phase, for the latest launch of each role. It raises no findings.
 * Pure.
 *
 * The means come from cumulative counters, so a restarted aggregator loses nothing.
 */
import type { PhaseTimes } from '../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { Detector, DetectorInput, Launch, ObservedProcess, Verdict } from '../types.ts'
import { RANKS_MAX, STORE_EVERY_MS_MAX, STORE_EVERY_MS_MIN, STORE_EVERY_PART } from './limits.ts'

export const PHASE_TIMES = 'phases'

const COUNTERS = ['dataMs', 'computeMs', 'gcMs', 'compileMs', 'waitMs'] as const

type Means = [data: number, compute: number, gc: number, compile: number, wait: number]
type Row = [rank: number, host: string, steps: number, ...Means]

interface StoredRole {
  role: string
  launch: string
  worldSize: number
  rows: Row[]
}

export class PhaseTracker implements Detector {
  readonly name = PHASE_TIMES
  #stored = { at: 0, milestones: '', since: 0 }

  check({ now, final, launches, totals }: DetectorInput): Verdict {
    const latest = [...new Map(launches.filter(isTimed).map((one) => [one.role, one])).values()]
    if (latest.length === 0) return {}
    const milestones = latest.map(({ id, processes }) => `${id} ${processes.some((one) => one.alive)}`).join()
    const isNew = milestones !== this.#stored.milestones
    const since = isNew ? now : this.#stored.since
    const interval = Math.max(STORE_EVERY_MS_MIN, (now - since) * STORE_EVERY_PART)
    if (!final && !isNew && now - this.#stored.at < Math.min(STORE_EVERY_MS_MAX, interval)) return {}
    this.#stored = { at: now, milestones, since }
    const roles = new Map(((totals ?? []) as StoredRole[]).map((one) => [one.role, one]))
    for (const launch of latest) roles.set(launch.role, updated(launch, roles.get(launch.role)))
    const most = Math.floor(RANKS_MAX / roles.size)
    return { totals: [...roles.values()].map((one) => ({ ...one, rows: slowest(one.rows, most) })) }
  }
}

/** Pool processes work at their own pace, and their ranks are assigned later. */
const isTimed = ({ processes }: Launch): boolean =>
  processes.some(({ latest, pool }) => pool !== true && latest.has('timing'))

/** Ranks that this aggregator has not seen keep their stored times. */
function updated({ id, role, worldSize, processes }: Launch, stored: StoredRole | undefined): StoredRole {
  const rows = [...(stored?.launch === id ? stored.rows : []), ...processes.flatMap(rowsOf)]
  return { role, launch: id, worldSize, rows: [...new Map(rows.map((row) => [row[0], row])).values()] }
}

function rowsOf({ rank, host, counters, latest }: ObservedProcess): Row[] {
  const samples = latest.get('timing')?.record['samples']
  const last: unknown = Array.isArray(samples) ? samples.at(-1) : undefined
  // The totals end with the newest sample, behind the `steps` counter. The first step has no sample.
  const steps = Array.isArray(last) ? Number(last[0]) + Number(last[1]) - 1 : 0
  const means = COUNTERS.map((name) => Number(((counters[name] ?? 0) / steps).toPrecision(4))) as Means
  return steps >= 1 && means.every(Number.isFinite) ? [[rank, host, steps, ...means]] : []
}

function slowest(rows: readonly Row[], most: number): Row[] {
  const ownOf = ([, , , data, compute, gc, compile]: Row): number => data + compute + gc + compile
  const kept = rows.toSorted((a, b) => ownOf(b) - ownOf(a)).slice(0, most)
  return kept.toSorted((a, b) => a[0] - b[0])
}

/** The `phases` field of the status, from the stored totals. */
export function phasesField(totals: unknown): { phases?: PhaseTimes[] } {
  const phases = ((totals ?? []) as StoredRole[])
    .filter(({ rows }) => rows.length > 0)
    .map(({ role, worldSize, rows }) => ({
      ...(role !== DEFAULT_ROLE && { role }),
      worldSize,
      ranks: rows.map(([rank, host, steps, data, compute, gc, compile, wait]) => ({
        rank,
        host,
        steps,
        meanMs: { data, compute, gc, compile, wait },
      })),
    }))
  return phases.length === 0 ? {} : { phases }
}
