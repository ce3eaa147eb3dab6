/** The example of docs/contributing/backends.md, done as the page says: put in, built, and run. */
import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { Place, TRAINER } from '../scenario/harness.ts'

const ROOT = join(import.meta.dirname, '../..')

let place: Place
afterEach(() => place.dispose())

/** A checkout of its own, with the two blocks of the page where they belong. */
function checkoutWithExample(into: string): string {
  const page = readFileSync(join(ROOT, 'docs/contributing/backends.md'), 'utf8')
  const [file, kind] = [...page.matchAll(/^```ts\n([^]*?)^```$/gm)].map((found) => found[1]!)
  mkdirSync(into)
  for (const name of ['lib', 'package.json', 'rolldown.config.js', 'tsconfig.json']) {
    cpSync(join(ROOT, name), join(into, name), { recursive: true })
  }
  for (const name of ['native', 'node_modules']) symlinkSync(join(ROOT, name), join(into, name))
  writeFileSync(join(into, 'lib/backend/tsv.ts'), file!)
  const index = join(into, 'lib/backend/index.ts')
  const table = /^const DRIVERS.*\n/m
  const before = readFileSync(index, 'utf8')
  expect(before).toMatch(table)
  const after = before.replace(table, (line) => `${line}${kind}`).replace(/^const TRAITS.*\n/m, '$&tsv: {},')
  writeFileSync(index, after.replace(/^import /m, "import { tsvBackend } from './tsv.ts'\nimport "))
  return into
}

it('the smallest backend gets every row', async () => {
  place = new Place()
  const checkout = checkoutWithExample(join(place.root, 'checkout'))
  const program = (name: string): string => join(ROOT, 'node_modules/.bin', name)
  execFileSync(program('tsc'), ['-p', 'tsconfig.json', '--noEmit'], { cwd: checkout, stdio: 'pipe' })
  execFileSync(program('rolldown'), ['-c'], { cwd: checkout, stdio: 'pipe' })
  const cli = join(checkout, 'dist/cli/main.js')
  const run = ['run', '--backend', 'tsv', '--nproc', '2', '--', process.execPath, TRAINER]
  const done = await place.run([process.execPath, cli, ...run], { T_METRICS: '2', T_STEPS: '50' })
  expect(done.code, done.stderr).toBe(0)
  const lines = readFileSync(join(place.dir, place.runs()[0]!, 'rows.tsv'), 'utf8').trimEnd().split('\n')
  const rows = place.rows().map(({ metric, step, value }) => `${metric}\t${step}\t${value}`)
  expect(rows).toHaveLength(100)
  expect(lines.sort()).toEqual(rows.sort())
})
