/** Directories of links through which runs read versions: `<parent>/.artifacts/<name>/<number>-…`. */
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'

export const LAID_OUT = '.artifacts'

/** When the contents of a version are gone, its links lead nowhere. */
export function removeLaidOut(parent: string, name: string, version: number): void {
  const folder = join(parent, LAID_OUT, name)
  let names: string[]
  try {
    names = readdirSync(folder)
  } catch {
    // No run has read any version of it here.
    return
  }
  for (const one of names.filter((each) => each.startsWith(`${version}-`))) {
    rmSync(join(folder, one), { recursive: true, force: true })
  }
}
