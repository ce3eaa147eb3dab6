/** From `run.artifact()` in real ranks to a version, and back. */
import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { versionsOf } from './versions.ts'

let place: Place
afterEach(() => place?.dispose())

const ONE = `
import rankzero
run = rankzero.init()
run.log({"loss": 0.5}, step=7)
version = run.artifact("net", "model.pt", aliases=["best"], metadata={"epoch": 3})
print(version.wait(60))
print(run.artifact("net", "model.pt", step=8).wait(60))
`

/** It reads what the first run has logged, and logs a folder itself. */
const NEXT = `
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { init } from '${resolve(import.meta.dirname, '../../dist/index.js')}'
const run = init()
const net = run.use('net:best')
run.use('s3://bucket/digits')
run.use('net:17')
mkdirSync('tuned/part', { recursive: true })
writeFileSync('tuned/part/model.pt', readFileSync(net + '/model.pt', 'utf8') + ', tuned')
writeFileSync('tuned/notes', 'weights')
console.log(await run.artifact('tuned', 'tuned', { step: 1 }).wait(60_000))
`

it('a file of a rank is a version that the next run reads, and that run has both', async () => {
  place = new Place()
  writeFileSync(join(place.root, 'model.pt'), 'weights')
  const done = await place.run([PYTHON, script(place, ONE)], envOf(place))
  expect([done.code, done.stdout, done.stderr]).toEqual([0, 'net:1\nnet:1\n', ''])
  const next = await place.run([process.execPath, script(place, NEXT, 'next.mjs')])
  expect([next.code, next.stdout]).toEqual([0, 'tuned:1\n'])
  expect(next.stderr).toMatch(/^rankzero: rank 0: artifact: version "net:17" not found in .*\n$/)
  const [first, second] = place.runs()
  expect(versionsOf(place)).toMatchObject([
    { name: 'net', state: 'complete', type: 'model', step: 7, run: first, metadata: { epoch: 3 }, bytes: 7 },
    { name: 'tuned', state: 'complete', run: second, files: 2, used: ['net:1', 's3://bucket/digits'] },
  ])
  const { stdout } = await place.run(['status'])
  expect(stdout)
    .toMatch(/^artifacts +uses net:1, s3:.*\n.* no file listing: .*\n +1 version, latest tuned:1 /m)
  const read = script(place, `import rankzero
print(open(rankzero.init().use("tuned") + "/part/model.pt").read())`)
  expect((await place.run([PYTHON, read], envOf(place))).stdout).toBe('weights, tuned\n')
})
