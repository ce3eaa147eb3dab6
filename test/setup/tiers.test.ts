import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { differsByTier, filesOf, tierOf } from './tiers.js'

it.each([
  ['test/read.test.ts', 'quick'],
  ['test/state/laws.test.ts', 'quick'],
  ['test/state/laws.long.test.ts', 'long'],
  ['test/ui/page.lab.test.ts', 'long'],
  ['test/scenario/deaths.test.ts', 'long'],
  ['test/scenario/job.smoke.test.ts', 'quick'],
  ['test/trackers/mlflow.test.ts', 'full'],
  ['test/trackers/kafka.long.test.ts', 'long'],
  ['test/diagnosis/hang.alone.full.test.ts', 'full'],
])('%s is in the %s tier', (file, tier) => {
  expect(tierOf(file)).toBe(tier)
})

function checkoutWith(...files: string[]): string {
  const root = scratch()
  for (const top of ['test', 'lib', 'bench']) mkdirSync(join(root, top))
  for (const file of files) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), '')
  }
  return root
}

it('a tier includes the tiers before it', () => {
  const files = ['test/a.test.ts', 'test/b.long.test.ts', 'test/c.full.test.ts']
  const root = checkoutWith(...files, 'test/kit.ts')
  expect(filesOf('quick', root)).toEqual(files.slice(0, 1))
  expect(filesOf('long', root)).toEqual(files.slice(0, 2))
  expect(filesOf('full', root)).toEqual(files)
})

it.each([
  'test/unknown/a.test.ts',
  'test/unknown/a.long.test.ts',
  'test/state/a.slow.test.ts',
  'test/state/deep/a.test.ts',
  'test/state/a.spec.ts',
  'test/state/a.test.js',
  'lib/state/a.test.ts',
])('%s is an error, also in the quick tier', (file) => {
  expect(() => filesOf('quick', checkoutWith(file))).toThrow(`${file} belongs to no test tier`)
})

it('CI repeats a quick file if it or a helper depends on the tier or the user', () => {
  const sources = {
    'test/plain.test.ts': "import { a } from './kit.ts'",
    'test/kit.ts': "import './plain.test.ts'; import { b } from '../lib/b.ts'",
    'lib/b.ts': 'process.getuid()',
    'test/sized.test.ts': "import { a } from './sizes.ts'",
    'test/sizes.ts': 'currentTier()',
    'test/tagged.test.ts': `// @module-tag long`,
    'test/root.test.ts': 'if (process.getuid() === 0) {}',
  }
  const root = checkoutWith()
  for (const [file, text] of Object.entries(sources)) writeFileSync(join(root, file), text)
  const repeated = filesOf('quick', root).filter((file) => differsByTier(file, root))
  expect(repeated).toEqual(['test/root.test.ts', 'test/sized.test.ts', 'test/tagged.test.ts'])
})
