/** Keeps the location of the runs out of a report. Pure. */

/** The fields that hold what a script or a person has logged as values. A report never changes them. */
const LOGGED = new Set([
  'params',
  'others',
  'summary',
  'divergence',
  'otherRoles',
  'changes',
  'changed',
  'metadata',
  'metric',
  'name',
  'group',
  'tags',
  'notes',
  'caption',
])

/** Makes the paths below these directories relative, also within messages and log lines. */
export function withoutPaths(facts: unknown, dirs: readonly string[]): unknown {
  const paths = [...new Set(dirs)].filter((dir) => dir.length > 1).toSorted((a, b) => b.length - a.length)
  if (paths.length === 0) return facts
  const any = paths.map((dir) => RegExp.escape(dir)).join('|')
  // /mnt/data/runs and /data/runs-2 are other directories than /data/runs.
  const pattern = new RegExp(`(?<![\\p{L}\\p{N}_.~-])(?:${any})(?![\\p{L}\\p{N}_-]|\\.\\w)`, 'gu')
  const shown = (value: unknown): unknown => {
    if (typeof value === 'string') return value.replace(pattern, '.')
    if (Array.isArray(value)) return value.map(shown)
    if (typeof value !== 'object' || value === null) return value
    return Object.fromEntries(
      Object.entries(value).map(([key, one]) => [key, LOGGED.has(key) ? one : shown(one)]),
    )
  }
  return shown(facts)
}
