/** A version has the metrics of its own step, and `best` rules remove only what they can rank. */
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { parseRule, type NewVersion } from '../../lib/artifact/registry.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place, until } from '../scenario/harness.ts'
import { downgrade } from './format1.ts'
import { open, said } from './kit.ts'
import { versionsOf } from './versions.ts'

function newPlace(): Place {
  const place = new Place()
  onTestFinished(() => place.dispose())
  return place
}

const command = (place: Place, code: string): string[] =>
  ['--', PYTHON, script(place, `import os, time, rankzero\nrun = rankzero.init()\n${code}`)]

async function train(place: Place, code: string, ...options: string[]): Promise<void> {
  const { code: status, stderr } = await place.run(['run', ...options, ...command(place, code)], envOf(place))
  expect(status, stderr).toBe(0)
}

const metricsOf = (place: Place, name: string): unknown[] =>
  versionsOf(place, name).map(({ step, metrics }) => [step, metrics])

describe('the metrics of a version', () => {
  it('are those of its step, merged over ranks, in any order of saving and validating', async () => {
    const place = newPlace()
    await train(place, `
run.define("seen", reduce="sum")
for step in range(1, 3001):
    run.log({"loss": step + run.rank, "seen": 1}, step=step)
    if step == 10:
        run.artifact("current", b"no step")
    if step == 20:
        run.artifact("before", b"a", step=20).wait(60)
run.log({"val": run.rank, "bad": float("nan")}, step=20, weight=1 + 2 * run.rank)
run.artifact("after", b"b", step=30)
run.artifact("unlogged", b"c", step=5000)`, '--nproc', '2')
    expect(['current', 'before', 'after', 'unlogged'].flatMap((name) => metricsOf(place, name))).toEqual([
      [10, { loss: 10.5, seen: 2 }], [20, { loss: 20.5, seen: 2, val: 0.75 }], [30, { loss: 30.5, seen: 2 }],
      [5000, {}],
    ])
  })

  it('include a rank that starts only after another has saved', async () => {
    const place = newPlace()
    const source = script(place, `import os, time, rankzero
while os.environ["RANK"] == "1" and not os.path.exists("saved"): time.sleep(0.05)
run = rankzero.init()
run.log({"loss": run.rank}, step=1)
if run.rank == 0:
    run.artifact("net", b"a", step=1).wait(60)
    open("saved", "w").close()`)
    const { code, stderr } = await place.run(['run', '--nproc', '2', '--', PYTHON, source], envOf(place))
    expect(code, stderr).toBe(0)
    expect(metricsOf(place, 'net')).toEqual([[1, { loss: 0.5 }]])
  })

  it('include validation that is logged after the aggregator was killed, while the run goes on', async () => {
    const place = newPlace()
    const [saved, go, stop] = ['saved', 'go', 'stop'].map((name) => join(place.root, name))
    const job = place.start(['run', ...command(place, `
run.artifact("net", b"a", step=1).wait(60)
open("${saved}", "w").close()
while not os.path.exists("${go}"): time.sleep(0.05)
run.log({"val": 0.25}, step=1)
while not os.path.exists("${stop}"): time.sleep(0.05)`)], envOf(place))
    await until('the version', 60_000, () => existsSync(saved!))
    process.kill(await place.one('aggregator'), 'SIGKILL')
    writeFileSync(go!, '')
    await until('the metric', 60_000, () => versionsOf(place)[0]!.metrics['val'] === 0.25)
    writeFileSync(stop!, '')
    expect((await job.ended).code).toBe(0)
  })

  it('stay with their weights when a step is trained again', async () => {
    const place = newPlace()
    await train(place, `
for step in (1, 2):
    run.log({"val": step}, step=step)
    run.artifact("net", b"first %d" % step, step=step).wait(60)
run.artifact("net", b"first 3", step=3).wait(60)
run.resume(step=0)
run.log({"val": 10}, step=1)
run.artifact("net", b"first 4", step=4).wait(60)`)
    await train(place, `
run.log({"val": 44}, step=4)
run.artifact("net", b"second 2", step=2).wait(60)
run.log({"val": 20}, step=2)
run.log({"val": 30}, step=3)`, '--resume', 'latest')
    expect(metricsOf(place, 'net'))
      .toEqual([[1, { val: 1 }], [2, { val: 2 }], [3, {}], [4, { val: 44 }], [2, { val: 20 }]])
  })

  it('are recomputed from the ledger if an earlier release recorded them', async () => {
    const place = newPlace()
    await train(place, `
for step, loss in enumerate([0.1, 0.9, 0.5]):
    run.log({"loss": loss}, step=step)
    run.artifact("net", b"%d" % step, step=step).wait(60)`)
    downgrade(place.dir, `UPDATE versions SET metrics = '{"loss":' || (1.0 / version) || '}'`)
    const gc = ['artifacts', 'gc', '--keep', 'net: best 1 min loss']
    expect((await place.run([...gc, '--dry-run'])).stdout).toMatch(/net:1 +kept.*\n.*net:2 +would be removed/)
    expect(versionsOf(place)[0]).toMatchObject({ metrics: { loss: 1 }, metricsVerified: false })
    expect((await place.run(gc)).code).toBe(0)
    expect(metricsOf(place, 'net')).toEqual([[0, { loss: 0.1 }], [2, { loss: 0.5 }]])
  })
})

describe('a best rule', () => {
  function store(...versions: Partial<NewVersion>[]) {
    const { dir, registry, file } = open()
    const commit = (more: Partial<NewVersion>): void => {
      const step = registry.list().length
      registry.commit(said([file('a', `${step}`)], { step, ...more }))
    }
    versions.forEach(commit)
    const options = { graceMs: 1000, who: '', lives: () => false, assets: new Set<string>() }
    const gc = (...rules: string[]): string[] =>
      registry.gc({ ...options, rules: rules.map(parseRule) }).verdicts.map(({ keep }) => keep.join())
    return { dir, registry, commit, gc }
  }

  it('keeps versions that lack the metric, have NaN, or share the step of the best', () => {
    const { gc } = store({ metrics: {} }, { metrics: { loss: NaN } }, { metrics: { loss: 2 } },
      { metrics: { loss: 1 }, step: 9 }, { metrics: { loss: 1 }, step: 9 }, { metrics: { loss: 3 } })
    expect(gc('net: best 1 min loss')).toEqual(
      ['no loss at its step', 'no loss at its step', '', 'best 1 min loss', 'best 1 min loss', 'latest'])
  })

  it('is refused if no version has the metric, and then no other rule removes anything', () => {
    const { registry, gc } = store({}, {}, { name: 'data' }, { name: 'data' })
    expect(() => gc('data: last 1', 'net: last 1, best 1 min los')).toThrow(expect.objectContaining({
      message: expect.stringContaining('value of los at'), remedy: expect.stringContaining('available: loss'),
    }))
    expect(registry.list()).toHaveLength(4)
  })

  it('does not rank by what an earlier release recorded', () => {
    const { dir, commit, gc } = store({ metrics: { loss: 9 } }, { metrics: { loss: 0 } })
    downgrade(dir)
    expect(() => gc('net: best 1 min loss')).toThrow('cannot evaluate')
    for (const loss of [1, 2, 3]) commit({ metrics: { loss } })
    expect(gc('net: best 1 min loss'))
      .toEqual(['loss is unverified', 'loss is unverified', 'best 1 min loss', '', 'latest'])
  })
})
