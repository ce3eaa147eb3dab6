/** What programs say of packages, as facts. Pure. */
const PACKAGES_MAX = 5000

/** As package indexes compare names. */
const plain = (name: string): string => name.toLowerCase().replace(/[-_.]+/g, '-')

/** Of `…/torch-2.1.0.dist-info`; what comes first on the search path is what is imported. */
export function packagesOfNames(paths: readonly string[]): Record<string, string> {
  const found = new Map<string, string>()
  for (const path of paths) {
    const match = /([^/]+?)-([^-/]+)(?:-py[\d.]+)?\.(?:dist|egg)-info$/.exec(path)
    if (match === null) continue
    const name = plain(match[1]!)
    if (!found.has(name) && found.size < PACKAGES_MAX) found.set(name, match[2]!)
  }
  return sorted(found)
}

/** Of the lock file that npm keeps of what it has installed. Null: it is none. */
export function packagesOfLock(lock: unknown): Record<string, string> | null {
  const { packages } = (lock ?? {}) as { packages?: Record<string, { version?: unknown }> }
  if (typeof packages !== 'object' || packages === null) return null
  const top = Object.entries(packages).flatMap(([path, one]): [string, string][] => {
    const name = /^node_modules\/((?:@[^/]+\/)?[^/]+)$/.exec(path)?.[1]
    return name === undefined || typeof one?.version !== 'string' ? [] : [[name, one.version]]
  })
  return sorted(new Map(top.slice(0, PACKAGES_MAX)))
}

/** Equal ones are equal as JSON. */
const sorted = (found: ReadonlyMap<string, string>): Record<string, string> =>
  Object.fromEntries([...found].sort(([a], [b]) => a < b ? -1 : 1))
