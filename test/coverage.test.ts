/** Everything that rankzero promises has an end-to-end test in CI, not only in the full tier. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { BACKENDS } from '../lib/backend/index.ts'
import { filesOf, ROOT, tierOf } from './setup/tiers.js'

const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

/** Named as in docs/reference/guarantees.md. CI fails if one of these files runs no test (setup/count.js). */
const IN_CI = filesOf('long')
  .filter((file) => tierOf(file) === 'long')
  .map((file) => file.slice('test/'.length, -'.test.ts'.length))

const GUARANTEES = read('docs/reference/guarantees.md')
  .split(/^## /m)
  .filter((section) => /^\d+\. /.test(section))
  .map((section) => ({
    title: section.split('\n')[0],
    cited: [...(section.split(/^Tests:/m)[1] ?? '').matchAll(/`([^`]+)`/g)].map(([, name]) => name!),
  }))

it('finds the guarantees', () => {
  expect(GUARANTEES.length).toBeGreaterThanOrEqual(9)
})

it.each(GUARANTEES)('guarantee $title cites a long test that CI runs', ({ cited }) => {
  expect(cited.filter((name) => IN_CI.includes(name))).not.toEqual([])
})

const OF_BACKEND: Record<string, string> = {
  comet: 'comet/backend.long',
  jsonl: 'scenario/outbox',
  kafka: 'trackers/kafka.long',
  local: 'scenario/values',
  mlflow: 'backend/mlflow.lab',
  otlp: 'backend/otlp.lab',
  s3: 'trackers/s3.long',
  tensorboard: 'backend/tensorboard.lab',
  wandb: 'backend/wandb.lab',
  webhook: 'scenario/webhook',
}

it.each(BACKENDS)('CI tests the backend %s', (name) => {
  expect(IN_CI).toContain(OF_BACKEND[name])
})

/** The test of any other page has the name of the page. */
const OF_PAGE: Record<string, string> = {
  pytorch: 'launchers/ddp',
  'scikit-learn': 'frameworks/sklearn',
  'megatron-lm': 'frameworks/megatron',
}
const OTHERS = 'docs/guide/frameworks/others.md'
const SECTIONS = read(OTHERS).match(/(?<=^## ).*/gm)!
const PAGES = readdirSync(join(ROOT, 'docs/guide/frameworks'))
  .flatMap((name) => (OTHERS.endsWith(`/${name}`) ? SECTIONS : name.replace(/\.md$/, '')))
  .map((name) => name.toLowerCase())

it.each(PAGES)('CI trains with %s', (page) => {
  expect(IN_CI).toContain(OF_PAGE[page] ?? `frameworks/${page}`)
})

it.each([
  ['rankzero demo', 'readme.long'],
  ['never waits for the network', 'bounds/network'],
  ['even if processes die by `kill -9`', 'scenario/deaths'],
  ['Python 3.8 or newer', 'python/road.long'],
  ['or mpirun', 'launchers/jobs'],
  ['horovodrun', 'launchers/examples.alone'],
  ['a preempted job', 'launchers/preempted'],
  ['continues its run', 'scenario/resume-or-create'],
  ['in new [Kubernetes]', 'launchers/kubernetes'],
  ['[Roles]', 'scenario/roles'],
  ['hang, straggler', 'diagnosis/torch.lab'],
  ['hang, straggler', 'diagnosis/conv.alone'],
  ['crash or NaN', 'diagnosis/structures.long'],
  ['--on-hang abort', 'packages/wheel'],
  ['for Python and Node', 'packages/npm'],
  ['--take wandb', 'frameworks/wandb'],
  ['old TensorBoard', 'importer/tensorboard.lab'],
  ['offline W&B logs', 'importer/import.long'],
  ['compares live and finished runs', 'ui/workspace.lab'],
  ['typed filters', 'ui/run-table.lab'],
  ['sweep views', 'ui/sweep.lab'],
])('CI tests the README\'s "%s" in %s', (claim, test) => {
  expect(read('README.md').replace(/\s+/g, ' ')).toContain(claim)
  expect(IN_CI).toContain(test)
})
