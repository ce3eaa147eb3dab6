/** Assigned summary values, and metrics past the 200th, as every reader shows them. */
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { newsOf as mlflowFacts } from '../../lib/backend/mlflow/core-facts.ts'
import { saidValuesOf } from '../../lib/backend/wandb/core-facts.ts'
import type { RunSummary } from '../../lib/reader/run-summary.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { Place } from './harness.ts'

const TRAINER = `
import rankzero
run = rankzero.init(config={"optimizer": dict(sorted({"lr": 1, "eps": 2}.items(), reverse=bool(RANK)))})
run.define("val/acc", best="max")
for step, acc in enumerate([0.9, 0.5]):
    run.log({"grad": {layer: layer for layer in range(300)}, "val": {"acc": acc}}, step=step)
run.summary["test/acc"] = 0.1
run.summary.update({"test/acc": 0.75}, by_rank=run.rank, hf_token="planted0secret0value")
if run.rank == 0:
    run.summary.model = {"path": "best.pt"}
run.end()
assert run.summary["test/acc"] == 0.75 and run.summary["val/acc"] == 0.5
`.replace('RANK', 'int(__import__("os").environ["RANKZERO_RANK"])')
const READER = `
import json, rankzero, rankzero.reading
facts = rankzero.reading._facts(rankzero.runs()._summaries[0])
print(json.dumps([rankzero.read().summary, facts]))
`
const ASSIGNED = { 'test/acc': 0.75, by_rank: 0.5, hf_token: '***', model: { path: 'best.pt' } }
const LAST = { metric: 'val/acc', step: 1, value: 0.5, best: { step: 0, value: 0.9 } }

let place: Place

beforeAll(async () => {
  place = new Place()
  const done = await place.run(['run', '--nproc', '2', '--', PYTHON, script(place, TRAINER)], envOf(place))
  expect(done.code, done.stderr).toBe(0)
}, 120_000)
afterAll(() => place.dispose())

function expectAllMetrics(): void {
  for (const { metrics } of [place.status(), place.json<RunSummary>(['runs', '--json'])]) {
    expect(metrics).toHaveLength(301)
    expect(metrics.at(-1)).toMatchObject(LAST)
  }
}

it('status and runs have the summary; the order of keys is no difference between ranks', async () => {
  const { summary, params } = place.status()
  expect(summary![0]).toEqual({
    key: 'by_rank', value: 0.5, reduce: 'mean',
    divergence: [{ value: 0, ranks: '0' }, { value: 1, ranks: '1' }],
  })
  expect(params).toEqual([{ key: 'optimizer', value: { eps: 2, lr: 1 } }])
  expect(place.json<RunSummary>(['runs', '--json']).summary).toEqual(ASSIGNED)
  expect((await place.run(['status'])).stdout).toMatch(/^test\/acc +0\.75$/m)
})

it('trackers get the summary', () => {
  const status = place.status()
  const { tags } = mlflowFacts(status, [], { params: new Map(), tags: new Map() }, true)
  expect(tags).toContainEqual({ key: 'test/acc', value: '0.75' })
  expect([...saidValuesOf(status).values()]).toContain('{"path":"best.pt"}')
})

it('read() and runs() have both', async () => {
  const reader = ['run', '--dir', join(place.root, 'reader'), '--', 'env', `RANKZERO_DIR=${place.dir}`]
  const { stdout, stderr } = await place.run([...reader, PYTHON, '-c', READER], envOf(place))
  expect(stdout, stderr).not.toBe('')
  expect(JSON.parse(stdout)).toMatchObject([
    { ...ASSIGNED, 'grad/299': 299, 'val/acc': 0.5 },
    { 'summary.test/acc': 0.75, 'metrics.grad/299': 299, 'best.val/acc': 0.9 },
  ])
})

it('all metrics are listed without the ledger, and with it for a run of an earlier version', () => {
  const [ledger, file] = ['ledger.sqlite', 'status.json'].map((name) => join(place.status().dir, name))
  renameSync(ledger!, `${ledger}.away`)
  expectAllMetrics()
  renameSync(`${ledger}.away`, ledger!)
  const status = JSON.parse(readFileSync(file!, 'utf8')) as RunStatus
  writeFileSync(file!, JSON.stringify({ ...status, metrics: status.metrics.slice(0, 200) }))
  expectAllMetrics()
})

it('the table of runs shows summary values, and data frames flatten nested values', async () => {
  const { stdout } = await place.run(['runs'])
  expect(stdout).toMatch(/last values +summary\n/)
  expect(stdout).toContain('by_rank 0.5, hf_token ***, model {"path":"best.pt"}, … 1 more')
  const read = await place.run(['/usr/bin/env', PYTHON, '-c', READER], envOf(place))
  expect(JSON.parse(read.stdout)[1]).toMatchObject({
    'params.optimizer.lr': 1, 'params.optimizer.eps': 2, 'summary.model.path': 'best.pt',
    'summary.model': '{"path": "best.pt"}',
  })
})
