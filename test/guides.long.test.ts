/** The guides whose examples need nothing but the wheel, and the agent skill, typed as they stand. */
import { readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, it, type TestContext } from 'vitest'
import { openToRead } from '../lib/query/index.ts'
import { readRows } from '../lib/query/streams/row-reader.ts'
import { API_KEY } from './comet/kit.ts'
import { spawnStandIn } from './comet/process.ts'
import { BIN, WheelPlace } from './packages/wheel.ts'
import { blocksOf, commandsOf, expectShown, FILE_NAME } from './pages.ts'

const SKILL = 'lib/python/rankzero/skills/rankzero/SKILL.md'

async function follow(
  { onTestFinished }: TestContext,
  pages: string[],
  env: NodeJS.ProcessEnv = {},
): Promise<WheelPlace> {
  const place = new WheelPlace(env)
  onTestFinished(() => place.dispose())
  for (const { language, text } of pages.flatMap(blocksOf)) {
    const name = FILE_NAME.exec(text)?.[1]
    if (name !== undefined) writeFileSync(join(place.root, name), text)
    expect(language).toBe(name === undefined ? 'console' : 'py')
    for (const one of name === undefined ? commandsOf(text) : []) {
      const shell = ['/bin/bash', '-o', 'pipefail', '-c', `exec 2>&1\n${one.command}`]
      const { stdout, code } = await place.run(shell, { PATH: `${BIN}:${process.env['PATH']}` }, place.root)
      expect(code, `${one.command}\n${stdout}`).toBe(0)
      expectShown(one, stdout)
      // The shape of an output ignores its numbers.
      if (one.command.endsWith('wc -l')) expect(stdout).toBe(one.shown)
    }
  }
  return place
}

it('finds the step and the rank of a loss spike', async (context) => {
  const place = await follow(context, ['docs/guide/loss-spikes.md'])
  const sample = place.rows('latest', '--metric', 'train/loss', '--steps', '50:', '--samples', '1')
  expect(sample).toMatchObject([{ step: 137, maxRank: 5 }])
})

it('logs rewards and completions of two roles to one run', async (context) => {
  const place = await follow(context, ['docs/guide/reinforcement-learning.md'])
  expect(place.runs()).toHaveLength(1)
  expect(place.status()).toMatchObject({ status: 'finished', assets: { count: 4 } })
  expect(place.points('latest', '--metric', 'reward').filter(({ superseded }) => !superseded)).toHaveLength(
    80,
  )
})

it('counts tokens, and lists the rate of the whole run', async (context) => {
  const place = await follow(context, ['docs/guide/throughput.md'])
  const totals = place.rows('latest', '--metric', 'tokens/total').map(({ value }) => value)
  expect(totals).toEqual(Array.from({ length: 10 }, (_, step) => 260 * (step + 1)))
  const { overall } = place.status().metrics.find(({ metric }) => metric === 'tokens/per_s')!
  const listed = JSON.parse((await place.run(['runs', '--json'])).stdout).metrics
  expect(listed).toContainEqual(expect.objectContaining({ metric: 'tokens/per_s', value: overall }))
  // Each step sleeps for 0.1 s.
  expect(overall).toBeLessThanOrEqual(2600)
  expect(place.status()).toMatchObject({ ranks: 2, books: { logged: 80 } })
  const sync = await place.run(['sync', '--backend', 'tensorboard'])
  expect(sync.code, sync.stderr).toBe(0)
  const ledger = openToRead(place.status().dir)
  context.onTestFinished(() => ledger.close())
  const [stream, xs] = [readRows(ledger, 1), [] as unknown[]]
  for (let { value } = stream.next(); value !== 'idle'; { value } = stream.next()) {
    if (value !== 'busy' && value.row.metric === 'loss') xs.push(value.x)
  }
  expect(xs).toEqual(totals)
  expect(place.audit()).toMatchObject({ balanced: true, complete: true })
})

it('records a wandb script', async (context) => {
  const place = await follow(context, ['docs/guide/from-wandb.md'])
  expect(place.rows('latest', '--metric', 'loss').map(({ count }) => count)).toEqual(Array(100).fill(2))
})

it('records, resumes and sends the scripts of the Comet guide', async (context) => {
  const comet = await spawnStandIn()
  context.onTestFinished(() => comet.close())
  // Each command has its own shell, so the placeholders that the guide exports do not replace these.
  const env = { COMET_URL_OVERRIDE: `${comet.url}/clientlib/`, COMET_API_KEY: API_KEY, COMET_WORKSPACE: 'ws' }
  const place = await follow(context, ['docs/guide/from-comet.md'], env)
  expect(place.runs()).toHaveLength(6)
  // Only the two jobs with `--backend comet` reach the server.
  const sent = { project: 'digits', state: 'ended', metrics: { loss: 100 } }
  expect(await comet.desk.experiments()).toMatchObject([sent, sent])
})

it('prints what the pages on logging and managing runs show', async (context) => {
  const pages = ['docs/reference/logging.md', 'docs/guide/axes.md', 'docs/reference/stored-runs.md']
  const place = await follow(context, pages)
  expect(place.runs()).not.toEqual([])
})

it.for([
  ['buckets', '# count.py', 'val/loss', ['', '', ''], { a: 200, b: 100 }],
  ['resume', '# train.py', 'loss', ['15', '40', '30'], { a: 30, b: 40 }],
] as const)('the %s guide resumes only its own training', async (row, context) => {
  const [page, start, metric, lengths, expected] = row
  const place = await follow(context, [])
  const script = blocksOf(`docs/guide/${page}.md`).find(({ text }) => text.startsWith(start))
  writeFileSync(join(place.root, 'script.py'), script?.text ?? '')
  for (const [job, key] of ['a', 'b', 'a'].entries()) {
    const command = `rankzero run --key ${key} --resume allow -- python3 script.py ${lengths[job]}`
    const env = { PATH: `${BIN}:${process.env['PATH']}` }
    expect(await place.run(['/bin/bash', '-c', command], env, place.root)).toMatchObject({ code: 0 })
  }
  const [a = [], b = []] = ['a', 'b'].map((key) =>
    place.rows(key, '--metric', metric).map(({ step }) => step),
  )
  expect({ a: a.length, b: b.length }).toEqual(expected)
  expect(b[0]).toBe(a[0])
  expect(a.at(-1)).toBe(Number(a[0]) + a.length - 1)
  expect(place.status('a').launches).toHaveLength(2)
})

it('installs the skill from the wheel, and its commands work', async (context) => {
  const place = await follow(context, ['docs/guide/automation.md', SKILL])
  const installed = readFileSync(join(place.root, '.agents/skills/rankzero', basename(SKILL)), 'utf8')
  expect(installed).toMatch(/^---\nname: rankzero\ndescription: (?!.*: ).{1,1024}\n---\n/)
  expect(installed).toBe(readFileSync(join(import.meta.dirname, '..', SKILL), 'utf8'))
})
