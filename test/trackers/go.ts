/** The Go compiler, for servers that are built from their modules. */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'

export const CACHE = resolve(import.meta.dirname, '../../.cache')

/** Go of the machine, else of conda-forge. */
export function goDirectory(): string {
  try {
    execFileSync('go', ['version'], { stdio: 'ignore' })
    return ''
  } catch {
    const place = join(CACHE, 'go')
    if (!existsSync(join(place, 'bin/go'))) {
      execFileSync('micromamba', ['create', '-y', '-p', place, '-c', 'conda-forge', 'go=1.26'])
    }
    return `${join(place, 'bin')}:`
  }
}
