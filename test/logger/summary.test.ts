import { expect, it } from 'vitest'
import { Recorder } from '../../lib/logger/recorder.ts'
import { Kind } from '../../lib/record/index.ts'
import { FakeJournal } from './fake-journal.ts'

it('an assigned value is written, and can be read back after the end', () => {
  const journal = new FakeJournal()
  const run = new Recorder(journal, () => {})
  const held = run.summary
  held['test/acc'] = 0.5
  Object.assign(run.summary, { model: { loss: NaN }, large: 'x'.repeat(2 ** 20) })
  run.end(0, null)
  expect([held['test/acc'], run.summary]).toEqual([0.5, { best: {}, 'test/acc': 0.5, model: { loss: NaN } }])
  expect(journal.payloads.filter(({ kind }) => kind === Kind.facts).map(({ body }) => body))
    .toEqual([{ summary: { 'test/acc': 0.5 } }, { summary: { model: { loss: 'NaN' } } }])
  expect(run.refusals.takeLines()).toEqual([expect.stringContaining('"large": the value is not stored')])
})

it('the summary has the best value of what is defined, in whatever company it was logged', () => {
  const journal = new FakeJournal()
  const run = new Recorder(journal, () => {})
  run.log({ 'val/acc': 9 })
  run.define('val/*', { best: 'max' })
  run.define('val/loss', { best: 'min' })
  for (const acc of [0.5, 0.7, NaN, 0.6]) run.log({ 'val/acc': acc, 'val/loss': acc, other: 1 })
  expect(run.summary).toEqual({ best: { 'val/acc': 0.7, 'val/loss': 0.5 } })
  run.log({ 'val/loss': 0.4, wrong: 'x' } as never, { weight: 2 })
  journal.full = true
  run.log({ 'val/acc': 0.8 })
  run.end(0, null)
  run.log({ 'val/acc': 0.9 })
  expect(run.summary).toEqual({ best: { 'val/acc': 0.8, 'val/loss': 0.4 } })
})
