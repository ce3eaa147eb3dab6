/** Where our own package is, and which. */
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** `npm version` updates this. A bundle that contains rankzero has no package.json to read it from. */
export const VERSION = '0.1.0'
/** No path below it exists. */
const NOWHERE = '/dev/null/rankzero'

interface Manifest {
  name?: string
  version?: string
  bin?: { rankzero?: string }
}

/** Null if the folder has no package.json of rankzero, which a private registry may have renamed. */
function ownManifestIn(folder: string): Manifest | null {
  try {
    const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
    return manifest.name === 'rankzero' || manifest.bin?.rankzero !== undefined ? manifest : null
  } catch {
    return null
  }
}

/** The package around this code or, if a user has bundled it, the one that is installed for the bundle. */
function findRoot(): string {
  try {
    // A CommonJS bundle has no `import.meta`.
    const file = import.meta.url ? fileURLToPath(import.meta.url) : __filename
    for (let folder = dirname(file); folder !== dirname(folder); folder = dirname(folder)) {
      if (ownManifestIn(folder) !== null) return folder
    }
    const installed = dirname(createRequire(file).resolve('rankzero/package.json'))
    // The bundle would load its native addon.
    return ownManifestIn(installed)?.version === VERSION ? installed : NOWHERE
  } catch {
    return NOWHERE
  }
}

let root: string | undefined

/** A file of the package. If the package cannot be found, the path leads to nothing. */
export const ownFile = (path: string): string => join(root ??= findRoot(), path)
