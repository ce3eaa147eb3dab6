import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { git } from '../pypi/kit.ts'
import { readsPages, treeOf } from './sources.js'
import { ROOT } from './tiers.js'

it('identifies the sources by the tree of HEAD, until a file is changed or added', () => {
  const root = scratch()
  git(root, 'init')
  writeFileSync(join(root, '.gitignore'), 'ignored\n')
  git(root, 'add', '.')
  git(root, 'commit', '-m', 'first')
  writeFileSync(join(root, 'ignored'), '')
  const trees = [treeOf(root)]
  expect(trees).toEqual([git(root, 'rev-parse', 'HEAD^{tree}').trim()])
  for (const name of ['new', '.gitignore']) {
    appendFileSync(join(root, name), 'changed\n')
    trees.push(treeOf(root))
  }
  expect(new Set(trees).size).toBe(3)
})

it('changes the ID of the code for every file but a page', () => {
  const root = scratch()
  git(root, 'init')
  git(root, 'commit', '--allow-empty', '-m', 'first')
  const pages = ['README.md', 'docs/concepts.md', 'docs/guide/a.png', 'test/sim/README.md']
  const code = [
    'lib/a.ts',
    'lib/python/rankzero/skills/rankzero/SKILL.md',
    'native/pypi/description.md',
    'test/a.py',
  ]
  const changing = [...pages, ...code].filter((path) => {
    const before = treeOf(root, { pages: false })
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), 'text')
    return treeOf(root, { pages: false }) !== before
  })
  expect(changing).toEqual(code)
})

it.each([
  ['test/documents.test.ts', true],
  ['test/frameworks/tutorial.long.test.ts', true],
  ['test/reference/pages.test.ts', true],
  ['test/bench/results.test.ts', true],
  ['test/sim/sim.long.test.ts', false],
  ['test/launchers/two-nodes.long.test.ts', false],
])('%s reads pages: %s', (file, reads) => {
  expect(readsPages(ROOT, file)).toBe(reads)
})
