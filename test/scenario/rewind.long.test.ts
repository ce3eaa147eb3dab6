/** Runs that are resumed from a checkpoint, with real processes. */
import { afterEach, expect, it } from 'vitest'
import { Place } from './harness.ts'

let place: Place
afterEach(() => place.dispose())

async function train(flags: readonly string[], body: string): Promise<void> {
  const script = `import rankzero\nrun = rankzero.init()\nrun.define("loss", best="min")\n${body}`
  const { code, stderr } = await place.run(['run', ...flags, '--', 'python3', '-c', script])
  expect(code, stderr).toBe(0)
}

async function exported(): Promise<unknown[]> {
  const { stdout } = await place.run(['export', 'latest'])
  return stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Record<string, number>)
    .map(({ step, value, count, expected }) => [step, value, count, expected])
}

it('two ranks that resume after four replace their rows and the best value', async () => {
  place = new Place()
  await train(
    ['--nproc', '4'],
    'for s in range(10): run.log({"loss": run.rank + (0 if s == 8 else 9 - s / 4)}, step=s)',
  )
  expect(place.picture()!.metrics).toMatchObject([{ step: 9, best: { step: 8, value: 1.5 } }])
  await train(
    ['--nproc', '2', '--resume', 'latest'],
    // A rank that retrains before that call would cause an inferred rewind too.
    `import os, time\nmark = "${place.root}/resumed"\n` +
      'if run.rank == 0: run.resume(step=4, metrics="l*"); os.mkdir(mark)\n' +
      'while not os.path.exists(mark): time.sleep(0.05)\n' +
      'for s in (4, 5, 6): run.log({"loss": 20 + run.rank}, step=s)',
  )
  expect(await exported()).toEqual([
    ...[0, 1, 2, 3].map((step) => [step, 10.5 - step / 4, 4, 4]),
    ...[4, 5, 6].map((step) => [step, 20.5, 2, 2]),
  ])
  expect(place.picture()).toMatchObject({
    ranks: 4,
    launches: [{ ranks: 4 }, { ranks: 2 }],
    rewinds: [{ launch: 2, step: 4, metrics: ['l*'] }],
    metrics: [{ step: 6, value: 20.5, expected: 2, best: { step: 3, value: 9.75 } }],
  })
  expect((await place.run(['audit', 'latest'])).code).toBe(0)
})
