import { expect, it } from 'vitest'
import { GlobMap, isMoreExact } from '../../lib/record/glob.ts'
import { python } from '../python/kit.ts'
import { Random } from '../sim/random.ts'

const words = (random: Random, letters: string, count: number): string[] =>
  Array.from({ length: count }, () =>
    Array.from({ length: random.between(1, 7) }, () => letters[random.below(letters.length)]).join(''),
  )

function regExpOf(glob: string): RegExp {
  const parts = glob.split('*').map((part) => RegExp.escape(part))
  return new RegExp(`^${parts.join('.*')}$`)
}

// A few patterns are scanned, and more are indexed.
it.each([3, 20, 100, 400])('a map of %i globs finds the most exact match, in both languages', (count) => {
  const random = new Random(count, 0)
  const globs = [...new Set(words(random, 'ab/.*', count))]
  const names = [...words(random, 'ab/.', 500), ...words(random, 'ab*', 50)]
  const patterns = globs
    .toSorted((a, b) => (isMoreExact(a, b) ? -1 : 1))
    .map((one) => [one, regExpOf(one)] as const)
  const expected = names.map((name) => patterns.filter(([, it]) => it.test(name)).map(([glob]) => glob))
  expect(expected.flat()).not.toEqual([])

  const map = globs.reduce((all, glob) => all.set(glob, glob), new GlobMap<string>())
  expect(names.map((name) => map.matching(name))).toEqual(expected)
  const code = `
import json, sys
from rankzero._base.globs import GlobMap
globs, names = json.load(sys.stdin)
found = GlobMap()
for glob in globs:
    found.set(glob, glob)
print(json.dumps([found.find(name) for name in names]))`
  expect(JSON.parse(python(code, JSON.stringify([globs, names])))).toEqual(
    expected.map(([one]) => one ?? null),
  )
})
