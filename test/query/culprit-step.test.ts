import { expect, it } from 'vitest'
import { shown } from '../state/archive-kit.ts'
import { newDesk, Trainer } from '../state/resume-desk.ts'

it('a failure that only the probe has seen has the last step of its process', () => {
  const rank = new Trainer(0, 1, 1000).train(0, 27, () => ({ loss: 1 }))
  const { node: host, pid } = rank.origin
  const failure = {
    rank: 0,
    host,
    pid,
    exit: null,
    signal: 'SIGTERM',
    cause: 'probe',
    lastStep: null,
    at: 2000,
  }
  const finding = { id: 'crash:1', kind: 'crash', severity: 'error', message: 'Rank 0 failed', step: null }
  const desk = newDesk().join(rank).take(rank)
  desk.note('finding', { ...finding, at: 2000, ranks: [0], hosts: [host], evidence: {}, failure })
  expect(shown(desk.state).failed).toMatchObject([{ cause: 'probe', lastStep: 27 }])
})
