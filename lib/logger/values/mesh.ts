/** Validates `init({ mesh })` and `define(metric, { over })`. The Python client's twin is _rank/mesh.py. */
import { RankzeroError } from '../../base/errors.ts'
import type { Mesh } from '../../record/index.ts'
import { dimensionsOf } from '../../record/mesh.ts'
import { MESH_DIMENSIONS_MAX, MESH_NAME_MAX } from '../limits.ts'

/** A name becomes a column name and a command-line argument. */
const NAME = /^[A-Za-z][\w.-]*$/

const EXAMPLE = 'Pass the size of each dimension, outermost first, such as { mesh: { dp: 4, tp: 2 } }.'

/**
 * Null if `given` is absent. `worldSize` is null for a pool.
 * @throws RankzeroError `USAGE` if the mesh is invalid or does not match the world size.
 */
export function parseMesh(given: unknown, worldSize: number | null): Mesh | null {
  if (given === undefined || given === null) return null
  if (worldSize === null) {
    throw usage("cannot be combined with rank: 'auto'", 'Pass a fixed rank and worldSize, or omit mesh.')
  }
  const isObject = typeof given === 'object' && !Array.isArray(given)
  const mesh = (given instanceof Map ? [...given] : isObject ? Object.entries(given) : []) as Mesh
  if (mesh.length === 0 || mesh.length > MESH_DIMENSIONS_MAX) {
    throw usage(`must be an object with 1 to ${MESH_DIMENSIONS_MAX} dimensions`, EXAMPLE)
  }
  for (const [name, size] of mesh as [unknown, number][]) {
    if (typeof name !== 'string' || name.length > MESH_NAME_MAX || !NAME.test(name)) {
      throw usage(
        `has the invalid dimension name '${String(name).slice(0, MESH_NAME_MAX)}'`,
        `Use up to ${MESH_NAME_MAX} letters, digits, '_', '.' and '-', starting with a letter.`,
      )
    }
    if (!Number.isSafeInteger(size) || size < 1) {
      throw usage(`has a size for '${name}' that is not a positive integer`, EXAMPLE)
    }
  }
  const ranks = mesh.reduce((product, [, size]) => product * size, 1)
  if (ranks !== worldSize) {
    const sizes = mesh.map(([name, size]) => `${name}=${size}`).join(', ')
    throw usage(
      `has ${ranks} ranks (${sizes}), but the world size is ${worldSize}`,
      'Include every dimension, so that the product of the sizes equals the world size.',
    )
  }
  return mesh
}

const usage = (problem: string, remedy: string): RankzeroError =>
  new RankzeroError('USAGE', `init({ mesh }) ${problem}`, remedy)

/** The `over` option as a list without duplicates. Null if it is not one or more strings. */
export function overOf(given: unknown): string[] | null {
  const names: unknown[] = Array.isArray(given) ? given : [given]
  const isValid = names.length > 0 && names.every((name) => typeof name === 'string')
  return isValid ? [...new Set(names)] : null
}

/** The warning for a definition that names a dimension that the mesh lacks, or null. */
export function unknownDimension(metric: string, over: readonly string[], mesh: Mesh | null): string | null {
  const known = dimensionsOf(mesh ?? undefined)
  const unknown = over.find((name) => !known.includes(name))
  if (unknown === undefined) return null
  const remedy = mesh === null ? 'Pass mesh to init().' : `Use a dimension of the mesh: ${known.join(', ')}.`
  return (
    `define('${metric}'): unknown mesh dimension '${unknown.slice(0, MESH_NAME_MAX)}', ` +
    `so the definition was ignored. ${remedy}`
  )
}
