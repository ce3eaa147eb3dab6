/** What the numerics detectors share: grouping ranks, and naming them in a finding. */
import { DEFAULT_ROLE } from '../../record/index.ts'
import { dimensionsOf, indexAlong, type MeshPlace } from '../../record/mesh.ts'

const DATA_DIMENSION = /^(dp|ddp|fsdp|data|replica|shard)/

/** A process group, as a probe describes it. */
export interface Group {
  id: number
  size: number
}

export const numberOf = (value: unknown): number | null => (typeof value === 'number' ? value : null)

export function groupOf(value: unknown): Group | null {
  const { id, size } = (value ?? {}) as Record<string, unknown>
  return typeof id === 'number' && typeof size === 'number' ? { id, size } : null
}

/** The mesh dimensions along which ranks hold different parts of the model, or of one batch. */
export const modelDimensionsOf = ({ mesh }: Pick<MeshPlace, 'mesh'>): string[] =>
  dimensionsOf(mesh?.filter(([name, size]) => size > 1 && !DATA_DIMENSION.test(name)))

/** Equal for ranks that the declared mesh, if any, allows to be data-parallel peers. */
export const modelPartOf = (place: MeshPlace): number => indexAlong(place, modelDimensionsOf(place)) ?? 0

/** Items with a null key are left out. */
export function partition<T>(items: Iterable<T>, keyOf: (item: T) => string | number | null): T[][] {
  const parts = new Map<string | number, T[]>()
  for (const item of items) {
    const key = keyOf(item)
    if (key === null) continue
    const part = parts.get(key)
    if (part === undefined) parts.set(key, [item])
    else part.push(item)
  }
  return [...parts.values()]
}

export const ranksOf = (items: readonly { rank: number }[]): number[] =>
  items.map(({ rank }) => rank).sort((a, b) => a - b)

export const roleField = (role: string): { role?: string } => (role === DEFAULT_ROLE ? {} : { role })
