/**
 * Pages of docs/guide/frameworks show parts of scripts, which test/frameworks runs: a `py` block begins
 * with the name of a script of examples/frameworks, and its lines are there, in this order. `…` stands for
 * what is left out.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'

const ROOT = join(import.meta.dirname, '..')
const GUIDE = join(ROOT, 'docs/guide/frameworks')

interface Shown { page: string; script: string; lines: string[] }

const shown: Shown[] = readdirSync(GUIDE).flatMap((page) =>
  [...readFileSync(join(GUIDE, page), 'utf8').matchAll(/^```py\n# (\S+)\n([^]*?)^```$/gm)]
    .map(([, script, text]) => ({ page, script: script!, lines: text!.trimEnd().split('\n') })))
  .filter(({ script }) => existsSync(join(ROOT, 'examples/frameworks', script)))

/** The first line that the script does not have after those before it. */
function missingIn(script: string, lines: readonly string[]): string | undefined {
  let at = 0
  const all = script.split('\n')
  return lines.filter((line) => line !== '…').find((line) => {
    at = all.indexOf(line, at) + 1
    return at === 0
  })
}

it.each(shown)('$page shows what $script has', ({ script, lines }) => {
  const text = readFileSync(join(ROOT, 'examples/frameworks', script), 'utf8')
  expect(missingIn(text, lines)).toBeUndefined()
})

it('a line that is not there, or stands elsewhere, is found', () => {
  expect(shown.length).toBeGreaterThan(0)
  expect(missingIn('a\nb\nc', ['a', '…', 'c'])).toBeUndefined()
  expect(missingIn('a\nb\nc', ['a', 'd'])).toBe('d')
  expect(missingIn('a\nb\nc', ['c', 'a'])).toBe('a')
})
