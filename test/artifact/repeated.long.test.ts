/** Calls of `run.artifact()` that share a step, or have none. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { versionsOf } from './versions.ts'

const PYTHON_TRAINER = `import rankzero
run = rankzero.init()
run.artifact("alias-first", b"a", step=1, aliases=["best"])
run.artifact("alias-first", b"a", step=1)
run.artifact("alias-last", b"a", step=1).wait(60)
run.artifact("alias-last", b"a", step=1, aliases=["best"])
for text in "abc":
    with open("model.pt", "w") as file: file.write(text)
    version = run.artifact("overwritten", "model.pt", step=1)
print(version.wait(60))
for epoch in range(3):
    run.artifact("saved-first", b"%d" % epoch)
    run.log({"val": epoch}, step=epoch)
    run.artifact("saved-last", b"%d" % epoch)`

const NODE_TRAINER = `import { writeFileSync } from 'node:fs'
import { init } from '${new URL('../../dist/index.js', import.meta.url).href}'
const run = init()
run.artifact('alias-first', Buffer.from('a'), { step: 1, aliases: ['best'] })
run.artifact('alias-first', Buffer.from('a'), { step: 1 })
await run.artifact('alias-last', Buffer.from('a'), { step: 1 }).wait(60_000)
run.artifact('alias-last', Buffer.from('a'), { step: 1, aliases: ['best'] })
const versions = ['a', 'b', 'c'].map((text) => {
  writeFileSync('model.pt', text)
  return run.artifact('overwritten', 'model.pt', { step: 1 })
})
console.log(await versions[2].wait(60_000))
for (const epoch of [0, 1, 2]) {
  run.artifact('saved-first', Buffer.from(String(epoch)))
  run.log({ val: epoch }, { step: epoch })
  run.artifact('saved-last', Buffer.from(String(epoch)))
}`

async function train(file: string, code: string, ...options: string[]) {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const program = file.endsWith('.py') ? PYTHON : process.execPath
  const result = await place.run(['run', ...options, '--', program, script(place, code, file)], envOf(place))
  expect(result.code, result.stderr).toBe(0)
  return { place, ...result }
}

describe('run.artifact()', () => {
  it.each([
    ['train.py', PYTHON_TRAINER],
    ['train.mjs', NODE_TRAINER],
  ])('keeps every call at a step, and takes no metrics from an earlier step: %s', async (file, code) => {
    const { place, stdout, stderr } = await train(file, code)
    for (const name of ['alias-first', 'alias-last']) {
      expect
        .soft(
          versionsOf(place, name).map(({ aliases }) => aliases),
          name,
        )
        .toEqual([['best']])
    }
    expect.soft(versionsOf(place, 'overwritten')).toHaveLength(3)
    expect.soft(stdout).toContain('overwritten:3')
    const values = (name: string) => versionsOf(place, name).map(({ metrics }) => metrics['val'] ?? null)
    expect.soft(values('saved-first')).toEqual([null, null, null])
    expect.soft(values('saved-last')).toEqual([0, 1, 2])
    expect(stderr.match(/artifact [\w-]+: .*pass step/gi)).toEqual([expect.stringContaining('saved-first')])
  })

  it('keeps repeated sharded calls apart, and takes an alias from one rank', async () => {
    const { place, stderr } = await train(
      'train.py',
      `import os, time, rankzero
run = rankzero.init()
folder = "ckpt%d" % run.rank
os.mkdir(folder)
for text in "a", "bb":
    with open("%s/__%d_0.distcp" % (folder, run.rank), "w") as file: file.write(text)
    version = run.artifact("net", folder, step=1)
if run.rank == 0:
    assert run.artifact("net", folder, step=1, aliases=["best"]).wait(60)
    while not os.path.exists("stored"): time.sleep(0.05)
run.artifact("late", b"a", step=1, aliases=[] if run.rank else ["best"]).wait(60)
open("stored", "w").close()`,
      '--nproc',
      '2',
    )
    expect(versionsOf(place, 'late')).toMatchObject([{ aliases: ['best'] }])
    expect(versionsOf(place, 'net')).toMatchObject([
      { state: 'complete', bytes: 2, aliases: [] },
      { state: 'complete', bytes: 4, aliases: ['best'] },
    ])
    expect(stderr).not.toContain('incomplete')
  })
})
