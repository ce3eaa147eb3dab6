/** Scripts that use the installed npm package: how they end, their tensors, and the runs that they manage. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { until } from '../scenario/harness.ts'
import { NpmPlace, toolOf } from './npm.ts'

let place: NpmPlace
beforeEach(() => void (place = new NpmPlace()))
afterEach(() => place.dispose())

const IMPORTS = `import { spawnSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from 'rankzero'
import { read, runs } from 'rankzero/read'
`
const TRAIN = `run.log({ loss: 1 }); throw new RangeError('shape mismatch')`
const ERROR = { type: 'RangeError', message: 'shape mismatch' }
const SUPERVISED = ['run', '--']

const statuses = () => place.runs().map((run) => place.status(run).status)

describe('a script that crashes', () => {
  it.each([
    ['end() in finally', `const run = init(); try { ${TRAIN} } finally { await run.end() }`, []],
    [
      'the same under rankzero run',
      `const run = init(); try { ${TRAIN} } finally { await run.end() }`,
      SUPERVISED,
    ],
    ['more cleanup', `const run = init(); try { ${TRAIN} } finally { await run.end(); await sleep(20) }`, []],
    [
      'no top-level await',
      `void (async () => { const run = init(); try { ${TRAIN} } finally { run.end() } })()`,
      [],
    ],
  ])('fails with its exception: %s', async (_, code, before) => {
    expect((await place.node(IMPORTS + code, 'train.js', before)).code).toBe(1)
    expect(place.status()).toMatchObject({
      status: 'failed',
      failed: [{ exit: 1, error: ERROR }],
      findings: [{ kind: 'crash', message: expect.stringContaining('RangeError: shape mismatch') }],
    })
    expect(place.audit()).toMatchObject({ balanced: true, complete: true })
    expect(place.rows('latest', '--metric', 'loss')).toHaveLength(1)
  })

  it('fails after await using', async () => {
    writeFileSync(join(place.root, 'using.ts'), `${IMPORTS}{ await using run = init(); ${TRAIN} }`)
    const { stdout } = await place.run([toolOf('esbuild'), 'using.ts', '--target=node20'])
    await place.node(stdout)
    expect(place.status()).toMatchObject({ status: 'failed', failed: [{ error: ERROR }] })
  })

  it.each([
    [
      'process.exit() in a handler',
      `try { try { ${TRAIN} } finally { await run.end() } } catch { process.exit(3) }`,
      3,
    ],
    ['an await that never settles', 'await new Promise(() => {})', 13],
  ])('fails with its exit status: %s', async (_, code, exit) => {
    expect((await place.node(`${IMPORTS}const run = init(); ${code}`)).code).toBe(exit)
    expect(place.status()).toMatchObject({ status: 'failed', failed: [{ exit }] })
  })

  it('fails only the trial that it was in', async () => {
    await place.node(`${IMPORTS}for (const name of ['first', 'second']) {
      const run = init({ name })
      try { if (name === 'second') { ${TRAIN} } } finally { await run.end() }
    }`)
    expect(['first', 'second'].map((name) => place.status(name).status)).toEqual(['finished', 'failed'])
  })
})

describe('a script that goes on after end()', () => {
  it.each([
    ['waits', 'await sleep(600_000)'],
    ['blocks the event loop', 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)'],
  ])('has a finished run while it %s', async (_, code) => {
    void place.node(`${IMPORTS}await init().end(); ${code}`)
    await until('the end of the run', 60_000, () => place.picture()?.status === 'finished')
    expect(place.status().failed).toEqual([])
  })

  it.each([
    ['continues its run, alone', [], "{ key: 'k', resume: 'allow' }", [0, 1], 1],
    ['gets its own run, under rankzero run', SUPERVISED, '{}', [1], 2],
  ])('can start a process that %s', async (_, before, options, steps, runs) => {
    const code = `const run = init(${options})
      const isChild = process.argv.length > 2
      run.log({ loss: 1 }, isChild ? 1 : 0)
      await run.end()
      if (!isChild) {
        process.exitCode = spawnSync(process.execPath, ['train.js', 'child'], { stdio: 'inherit' }).status
      }`
    const { code: exit, stderr } = await place.node(IMPORTS + code, 'train.js', before)
    expect(exit, stderr).toBe(0)
    expect(statuses()).toEqual(Array(runs).fill('finished'))
    expect(place.rows('latest', '--metric', 'loss').map(({ step }) => step)).toEqual(steps)
  })
})

it('resumes a run whose job was killed before it had a ledger', async () => {
  const start = `${IMPORTS}const run = init({ key: 'k', resume: 'allow' })\n`
  // The job's background processes never start.
  const cli = join(place.root, 'only-attach')
  writeFileSync(cli, `#!/bin/sh\n[ "$1" = attach ] && exec ${place.command.join(' ')} "$@"`, { mode: 0o755 })
  await place.node(
    `process.env.RANKZERO_CLI = '${cli}'
    ${start}for (const loss of [1, 2, 3]) run.log({ loss })
    process.kill(process.pid, 'SIGKILL')`,
  )
  const { stdout, stderr } = await place.node(
    `${start}run.log({ loss: 4 }); console.log(run.resumed, run.lastStep)`,
  )
  expect(stdout, stderr).toBe('true 2\n')
  expect(place.rows('k', '--metric', 'loss').map(({ value }) => value)).toEqual([1, 2, 3, 4])
})

it.each([
  ['while it is open', 'console.log(await run.waitForId())'],
  ['after end()', 'await run.end(); console.log(await run.waitForId())'],
  ['after read()', 'await run.end(); read(); console.log(run.id)'],
])('knows the ID of a short run %s', async (_, code) => {
  const { stdout } = await place.node(`${IMPORTS}const run = init(); ${code}`)
  expect([stdout.trim()]).toEqual(place.runs())
})

it('renames, tags, annotates, archives and deletes a run', async () => {
  const { stdout, stderr } = await place.node(`${IMPORTS}
    const codeOf = (change) => { try { change() } catch (error) { return error.code } }
    const live = init({ tags: ['logged'] })
    const run = read(await live.waitForId())
    const seen = [run.name, codeOf(() => run.delete())]
    await live.end()
    read()
    run.rename('--best')
    run.tag(['a', '-b'])
    run.tag('logged', { remove: true })
    run.note('two\\nlines')
    run.archive()
    seen.push(run.name, run.tags, run.notes, run.archived, runs().length)
    run.archive({ undo: true })
    seen.push(runs().length, codeOf(() => run.rename(1)), codeOf(() => run.tag('')))
    seen.push(codeOf(() => run.note('x'.repeat(1e6))))
    run.delete()
    console.log(JSON.stringify(seen))`)
  expect(stderr).toBe('')
  expect(JSON.parse(stdout)).toEqual([
    null,
    'LOCK_HELD',
    '--best',
    ['a', '-b'],
    'two\nlines',
    true,
    0,
    1,
    'USAGE',
    'USAGE',
    'USAGE',
  ])
  expect(place.runs()).toEqual([])
})

it('takes the tensors of TensorFlow.js', async () => {
  const { stdout, stderr } = await place.node(`${IMPORTS}
    import * as tf from '@tensorflow/tfjs'
    const run = init({ config: { lr: tf.scalar(0.5), betas: tf.tensor([1, 2]) } })
    const disposed = tf.scalar(1)
    disposed.dispose()
    tf.tidy(() => run.log({
      loss: tf.scalar(0.25), val: { count: tf.tensor([[3]], undefined, 'int32') }, isBest: tf.scalar(true),
      vector: tf.ones([2]), text: tf.scalar('a'), complex: tf.complex(1, 2), disposed,
    }))
    run.log(tf.scalar(1))
    run.summary.accuracy = tf.scalar(0.75)
    run.histogram('weights', tf.reshape(tf.range(0, 6), [2, 3]))
    run.confusion('pairs', tf.tensor([0, 1, 1]), tf.tensor([0, 1, 0]))
    run.confusion('matrix', tf.tensor([[1, 0], [1, 1]]), null)
    run.image('tensor', tf.tensor([[[0], [1]]]))
    run.image('pixels', { data: Float32Array.of(0, 1), width: 2, height: 1 })
    await run.end()
    const stored = read()
    console.log(JSON.stringify({
      params: stored.params, summary: stored.summary, refused: stored.status.books.refused,
      counts: [...stored.histograms()].map(({ counts }) => counts.reduce((a, b) => a + b)),
      matrices: [...stored.confusions()].map(({ matrix }) => matrix),
      images: stored.assets.map(({ path }) => path),
    }))`)
  const { summary, images, ...stored } = JSON.parse(stdout)
  const matrix = [
    [1, 0],
    [1, 1],
  ]
  expect(stored).toEqual({
    params: { lr: 0.5, betas: [1, 2] },
    refused: 5,
    counts: [6],
    matrices: [matrix, matrix],
  })
  const logged = Object.entries(summary).filter(([name]) => !name.startsWith('sys/'))
  expect(Object.fromEntries(logged)).toEqual({ loss: 0.25, 'val/count': 3, isBest: 1, accuracy: 0.75 })
  expect(readFileSync(images[0])).toEqual(readFileSync(images[1]))
  expect(stderr).toMatch(/log\(\) of 'vector' .* not a single real number/)
  expect(stderr).toMatch(/log\(\) of 'disposed' .* disposed tensor/)
})
