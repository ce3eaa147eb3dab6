import type { Mesh } from './index.ts'

/** The first NaN or infinity of a logged metric. */
export interface LoggedNonfinite {
  role: string
  metric: string
  kind: 'NaN' | 'Infinity' | '-Infinity'
  step: number
  /** The ranks that logged one at `step`, in ascending order. */
  ranks: number[]
  /** How many other ranks logged a finite value at `step`. */
  finiteRanks: number
  /** How many live ranks log the metric but have not reached `step`. */
  awaitedRanks: number
  worldSize: number
  mesh?: Mesh
}
