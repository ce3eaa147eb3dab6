/** A process's position in a device mesh. */
import type { Mesh, Origin } from './index.ts'

/** The part of an origin that locates the process in its mesh. */
export type MeshPlace = Pick<Origin, 'rank' | 'mesh' | 'meshIndex'>

/** Ranks are compared for speed only within one coordinate of this dimension. */
export const PIPELINE_DIMENSION = 'pp'

export const dimensionsOf = (mesh: Mesh | undefined): string[] => mesh?.map(([name]) => name) ?? []

/** The coordinate in each dimension, by name. Null if the process has no mesh. */
export function coordinatesOf(place: MeshPlace): Record<string, number> | null {
  if (place.mesh === undefined) return null
  return Object.fromEntries(place.mesh.map(([name]) => [name, indexAlong(place, [name])!]))
}

/**
 * The row-major position within the given dimensions, whatever order they are listed in. For one dimension,
 * this is the coordinate. Null if the process has no mesh, or its mesh lacks one of them.
 */
export function indexAlong(
  { rank, mesh = [], meshIndex = rank }: MeshPlace,
  dimensions: readonly string[],
): number | null {
  let [rest, index, stride, found] = [meshIndex, 0, 1, 0]
  for (let i = mesh.length - 1; i >= 0; i--) {
    const [name, size] = mesh[i]!
    if (dimensions.includes(name)) {
      index += (rest % size) * stride
      stride *= size
      found++
    }
    rest = Math.floor(rest / size)
  }
  return found === dimensions.length ? index : null
}
