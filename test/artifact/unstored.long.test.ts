/** A job that exits 0 must still say which of its versions and aliases were not stored. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'

let place: Place
afterEach(() => place?.dispose())

const IN_PYTHON = `
import rankzero
run = rankzero.init()
run.artifact("gone", "nowhere.pt", step=3)
run.artifact("net", b"weights", aliases=["v2"])
`
const IN_NODE = `
import { init } from '${resolve(import.meta.dirname, '../../dist/index.js')}'
const run = init()
run.artifact('gone', 'nowhere.pt', { step: 3 })
run.artifact('net', Buffer.from('weights'), { aliases: ['v2'] })
`

function expectReport(text: string): void {
  expect(text).toMatch(/artifact gone \(step 3\) was not stored: .*nowhere.pt does not exist/)
  expect(text).toContain('artifact net did not get the alias "v2"')
}

it.each(['python', 'node'])('a plain %s script reports them at exit, and so does audit', async (language) => {
  place = new Place()
  const command = language === 'python' ? [PYTHON, script(place, IN_PYTHON)]
    : [process.execPath, script(place, IN_NODE, 'train.mjs')]
  const { code, stderr } = await place.run(command, envOf(place))
  expect(code).toBe(0)
  expectReport(stderr)
  expectReport((await place.run(['audit'])).stdout)
})

it('rankzero run reports a registry that cannot be written, and sync repairs the run', async () => {
  place = new Place()
  const registry = join(place.dir, '.assets', 'registry.sqlite')
  mkdirSync(join(place.dir, '.assets'), { recursive: true, mode: 0o700 })
  writeFileSync(registry, 'no database'.repeat(100))
  const { code, stderr } = await place.run(['run', '--', PYTHON, script(place, IN_PYTHON)], envOf(place))
  expect(code).toBe(0)
  expectReport(stderr)
  expect(stderr).toMatch(/artifact net is not stored yet.*registry.sqlite.*run rankzero sync/)
  expect(place.audit().complete).toBe(false)
  writeFileSync(registry, '')
  expect((await place.run(['sync'])).code).toBe(0)
  expect(place.audit().artifactProblems!.map(({ message }) => message).join()).not.toContain('not stored yet')
})

it('an exit timeout names the artifact that may be missing', async () => {
  place = new Place()
  const env = { ...envOf(place), RANKZERO_EXIT_TIMEOUT: '0' }
  const { stderr } = await place.run([PYTHON, script(place, IN_PYTHON)], env)
  expect(stderr).toContain('artifact net, and earlier ones, may not be stored yet')
})
