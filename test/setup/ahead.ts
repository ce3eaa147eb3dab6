/** Installs the frameworks while the first tests run, because one of the cores is idle when theirs do. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { environment } from '../frameworks/environment.ts'

const FOLDER = join(import.meta.dirname, '../frameworks')

export function setup(): () => Promise<void> {
  const lists = readdirSync(join(FOLDER, 'requirements'))
  const frameworks = readdirSync(FOLDER)
    .map((name) => name.replace(/\.test\.ts$/, ''))
    .filter((name) => lists.includes(`${name}-newest.txt`))
  let installing: Promise<unknown> = Promise.resolve()
  // The test that needs a framework tries again, and reports why it fails.
  for (const name of frameworks)
    installing = installing.then(() => environment(name, 'newest')).catch(() => {})
  return async () => {
    await installing
  }
}
