/** What a trainer without a supervisor shows while its exit waits for what is not delivered. */
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Place } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'

let place: Place
beforeEach(() => { place = new Place() })
afterEach(() => place.dispose())

/** An agent that never comes. */
const nobody = (): NodeJS.ProcessEnv =>
  ({ ...envOf(place), RANKZERO_CLI: '/bin/true', RANKZERO_EXIT_TIMEOUT: '1.5' })

const trainer = (language: 'Python' | 'Node', rank = 0): string => language === 'Python'
  ? `${PYTHON} ${script(place, `import rankzero
rankzero.init(rank=${rank}, world_size=2, local_rank=${rank}).log({"a": 1})`)}`
  : `${process.execPath} ${script(place, `import { init } from '${import.meta.dirname}/../../dist/index.js'
init({ rank: ${rank}, worldSize: 2, localRank: ${rank} }).log({ a: 1 })`, 'train.mjs')}`

const LINE = /\r\x1b\[2Krankzero: \d records are still to be delivered, 1 s left\r\x1b\[2K/
const LEFT = /rankzero: rank \d: (\d) of \1 records were not delivered within 1\.5 s\./

it.each(['Python', 'Node'] as const)('on a terminal: one line, which goes again (%s)', async (language) => {
  const onTerminal = (rank: number) =>
    place.run(['/usr/bin/script', '-qfec', trainer(language, rank), '/dev/null'], nobody())
  const first = await onTerminal(0)
  expect(first.stdout).toMatch(LINE)
  expect(first.stdout.slice(first.stdout.lastIndexOf('\x1b[2K'))).toMatch(LEFT)
  // Ranks of a node share a terminal.
  const second = await onTerminal(1)
  expect(second.stdout).toMatch(LEFT)
  expect(second.stdout).not.toContain('still to be delivered')
})

it.each(['Python', 'Node'] as const)('elsewhere only what is left in the end (%s)', async (language) => {
  const { stderr } = await place.run(['/bin/sh', '-c', trainer(language)], nobody())
  expect(stderr).toMatch(LEFT)
  expect(stderr).not.toContain('still to be delivered')
})
