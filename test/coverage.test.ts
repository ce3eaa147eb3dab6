/** end-to-end.json gives everything that rankzero promises a test in CI, and fits CI's budget. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { BACKENDS } from '../lib/backend/index.ts'
import { CPU_SECONDS_MAX, GAP, LISTED } from './setup/end-to-end.js'
import { isQuick, ROOT } from './setup/tiers.js'

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

/** A test file with its helpers and its table of cases, which may supply a part of a test's name. */
function sourceOf(file: string): string {
  const text = read(file)
  const helpers = [...text.matchAll(/from '(\.\/[^']+)'/g)].map(([, path]) => join(dirname(file), path!))
  const table = file.replace(/\..*/, '.json')
  if (existsSync(join(ROOT, table))) helpers.push(table)
  return [text, ...helpers.map(read)].join('\n')
}

// Importing the files would install what they need. setup/long.js checks the names that they generate.
it.each(LISTED)('$file has the listed cases', ({ file, cases, promises, cpuSeconds }) => {
  const source = sourceOf(file)
  // Punctuation after a value of a table is from the template.
  const parts = cases?.flatMap((name) => name.split(GAP)).map((part) => part.replace(/\W+$/, '')) ?? []
  expect(parts.filter((part) => !source.includes(part))).toEqual([])
  expect(read(file)).not.toMatch(/\b(it|test|describe)\.(skip|todo|only)\b/)
  expect(isQuick(file)).toBe(false)
  expect(Math.min(cases?.length ?? 1, promises.length, cpuSeconds)).toBeGreaterThan(0)
})

it('lists each file once, within the budget', () => {
  expect(new Set(LISTED.map(({ file }) => file)).size).toBe(LISTED.length)
  expect(LISTED.reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0)).toBeLessThanOrEqual(CPU_SECONDS_MAX)
})

const testsOf = (promise: string): string[] =>
  LISTED.filter(({ promises }) => promises.includes(promise)).map(({ file }) => file)

const GUARANTEES = read('docs/reference/guarantees.md')
  .split(/^## /m)
  .filter((section) => /^\d+\. /.test(section))
  .map((section) => ({
    number: parseInt(section),
    cited: [...(section.split(/^Tests:/m)[1] ?? '').matchAll(/`([^`]+)`/g)].map(
      ([, name]) => `test/${name}.test.ts`,
    ),
  }))

const LAUNCHERS = read('docs/guide/launchers.md')
  .match(/(?<=^\| ).*?(?= \| `)/gm)!
  .map((cell) => cell.replace(/\[(.*)\]\(.*\)/, '$1'))

const OTHERS = 'docs/guide/frameworks/others.md'
const SECTIONS = read(OTHERS).match(/(?<=^## ).*/gm)!
const FRAMEWORKS = readdirSync(join(ROOT, 'docs/guide/frameworks'))
  .flatMap((name) => (OTHERS.endsWith(`/${name}`) ? SECTIONS : name.replace(/\.md$/, '')))
  .map((name) => name.toLowerCase())
/** They have a migration guide instead of a page among the frameworks. */
const DROP_INS = ['wandb', 'comet']

it('finds the guarantees and launchers in the docs', () => {
  expect(GUARANTEES.length).toBeGreaterThanOrEqual(9)
  expect(LAUNCHERS.length).toBeGreaterThanOrEqual(7)
})

it.each(GUARANTEES)('CI runs a long test that guarantee $number cites', ({ number, cited }) => {
  expect(testsOf(`guarantee ${number}`).filter((file) => cited.includes(file))).not.toEqual([])
})

it.each([
  ...BACKENDS.map((name) => `backend: ${name}`),
  ...LAUNCHERS.map((name) => `launcher: ${name}`),
  ...[...FRAMEWORKS, ...DROP_INS].map((name) => `framework: ${name}`),
  ...['bytes', 'processes', 'syncs', 'requests', 'entries read'].map((name) => `count: ${name}`),
])('CI tests the %s', (promise) => {
  expect(testsOf(promise)).not.toEqual([])
})

it.each([
  'rankzero demo',
  'ten-minute [tutorial]',
  'shows the rank that caused it',
  'never waits for the network',
  'even if processes die by `kill -9`',
  'Python 3.11 or newer',
  'or mpirun',
  'horovodrun',
  'a preempted job',
  'continues its run',
  'a different number of ranks',
  'in new [Kubernetes]',
  'an S3 bucket',
  '[Roles]',
  'behind a hang',
  'straggler',
  'crash or NaN',
  '--on-hang abort',
  '--on-nan abort',
  'for TypeScript and [Python]',
  '--take wandb',
  'old TensorBoard',
  'offline W&B logs',
  'compares live and finished runs',
  'typed filters',
  'saved views',
  'several metrics in one chart',
  'sweep views',
  'a read-only link',
  'tested on a simulator',
  'doctor --gpu',
  'a skill for coding agents',
])('CI tests the README\'s "%s"', (claim) => {
  expect(read('README.md').replace(/\s+/g, ' ')).toContain(claim)
  expect(testsOf(`README: ${claim}`)).not.toEqual([])
})
