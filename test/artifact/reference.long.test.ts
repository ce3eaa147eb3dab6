import { createHash } from 'node:crypto'
import { mkdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { afterEach, expect, it } from 'vitest'
import { checkFiles } from '../../lib/artifact/references/check.ts'
import { whyNoPath } from '../../lib/artifact/core-files.ts'
import { pathBelow, rootOf } from '../../lib/artifact/references/core-reference.ts'
import { Artifacts } from '../../lib/reader/artifacts/reader.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until } from '../scenario/harness.ts'

let place: Place
afterEach(() => place?.dispose())

it('any key has a path in a version, which leads back to what was listed', async () => {
  const part = fc.oneof(fc.constantFrom('', '.', '..', 'a\\b', 'data'), fc.string())
  const root = fc.constantFrom('s3://bucket/', 's3://bucket/data/', 'file:///data/data/')
  await fc.assert(fc.property(root, fc.array(part, { minLength: 1 }), (listed, parts) => {
    const uri = `${listed}${parts.join('/')}x`
    for (const from of [listed, uri]) {
      const path = pathBelow(from, uri)
      expect(whyNoPath(path)).toBeNull()
      expect(rootOf({ path, uri, size: 0, sha256: null })).toBe(from)
    }
  }))
})

it('a reference that was never listed, or cannot be, is not called the same', async () => {
  const files = [import.meta.url, 'gs://b/a'].map((uri) => ({ path: 'a', size: null, sha256: null, uri }))
  expect(await checkFiles('a:1', files)).toMatchObject([
    { state: 'unknown', why: expect.stringContaining('not listed when it was logged') },
    { state: 'unknown', why: expect.stringContaining('only s3:// and file:') },
  ])
})

it('check names what has changed behind a version, and behind what a run has read', async () => {
  place = new Place()
  const data = join(place.root, 'data')
  const uri = `file://${data}`
  mkdirSync(join(data, 'train'), { recursive: true })
  for (const name of ['labels', 'train/a #1', 'train/b', 'train/c']) writeFileSync(join(data, name), 'old')
  const train = script(place, `import rankzero
run = rankzero.init()
run.use("${uri}")
assert run.artifact("digits", {"uri": "${uri}"}, type="dataset").wait(120) == "digits:1"`)
  const done = await place.run(['run', '--nproc', '2', '--', PYTHON, train], envOf(place))
  expect(done.code, done.stderr).toBe(0)
  await until('the end', 120_000, () => place.picture()?.state === 'ended')
  const [read] = place.picture()!.artifacts!.references!
  expect(read).toMatchObject({ uri, files: 4, bytes: 12 })
  const artifacts = new Artifacts(place.dir)
  expect(artifacts.files('digits')[0])
    .toMatchObject({ path: 'data/labels', size: 3, sha256: createHash('sha256').update('old').digest('hex') })
  expect(await place.run(['artifacts', 'check'])).toMatchObject({ code: 0, stdout: `\
digits:1  ${uri}/  same: 4 files unchanged
run ${place.runs()[0]}  ${uri}  same: 4 files unchanged
` })

  expect((await place.run(['artifacts', 'gc', '--strays', '--grace', '0'])).code).toBe(0)
  writeFileSync(join(data, 'labels'), 'new')
  writeFileSync(join(data, 'more'), 'x')
  rmSync(join(data, 'train/b'))
  utimesSync(join(data, 'train/c'), 1, 1)
  expect(await place.run(['artifacts', 'check', 'digits'])).toMatchObject({ code: 1, stdout: `\
digits:1  ${uri}/  changed: 2 files unchanged
  - ${uri}/train/b
  + ${uri}/more  1 B
  ~ ${uri}/labels  3 B → 3 B
` })
  const ask = script(place, `import rankzero
one, = rankzero.artifacts().check(run="latest")
print(one["state"], [file["after"]["path"] for file in one["changed"]])`)
  expect((await place.run([PYTHON, ask], envOf(place))).stdout)
    .toBe("changed ['data/labels', 'data/train/c']\n")

  rmSync(join(place.dir, '.assets', read!.list!.sha256))
  expect(await artifacts.check({ run: 'latest' })).toMatchObject([{ state: 'changed', changed: [] }])
})

it('wait() finds a version that another rank had made of the same files before this one began', async () => {
  place = new Place()
  const train = script(place, `import os, time
while os.environ["RANK"] == "1" and not os.path.exists(__file__ + ".made"):
    time.sleep(0.05)
import rankzero
assert rankzero.init().artifact("code", {"uri": "file://" + __file__}).wait(60) == "code:1"
open(__file__ + ".made", "w").close()`)
  const done = await place.run(['run', '--nproc', '2', '--', PYTHON, train], envOf(place))
  expect(done.code, done.stderr).toBe(0)
})
