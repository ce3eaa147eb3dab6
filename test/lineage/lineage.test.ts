/** Generated programs, judged by the lineage of their weights. The long tier runs more of them. */
import { expect, test } from 'vitest'
import { inheritedChunks } from '../../lib/fork/history.ts'
import { finalRows, newDesk } from '../state/resume-desk.ts'
import { checkSeeds } from './verdict.ts'

test('a curve has exactly the values of the weights that were kept', () => {
  const { faults, kept, discarded } = checkSeeds(0, 60)
  expect(faults).toEqual([])
  expect(Math.min(kept, discarded)).toBeGreaterThan(500)
})

test('a fork keeps the validation of its checkpoint, and no later training', () => {
  let forks = 0
  checkSeeds(100, 40, ({ style, checkpoints, values, cluster }, seed) => {
    const { lineage, state } = checkpoints[1]!
    if (state === null) return
    const desk = Object.assign(newDesk(), { now: Date.now() })
    const options = {
      run: 'fork',
      fork: { run: 'r', step: 0, at: state },
      clock: Date.now,
      onAsset: () => {},
    }
    for (const chunk of inheritedChunks(cluster.ledger, options)) desk.commit(chunk?.drafts ?? [])
    const rows = finalRows(desk)
    const weightsOf = (name: string) =>
      new Set(rows.flatMap(([metric, , value]) => (metric === name ? [value] : [])))
    const scores = values.filter(({ metric }) => metric === 'val/acc')
    const logged = scores.filter(({ weights }) => lineage.includes(weights))
    // The run cannot always tell which checkpoint such a score is of.
    if (scores.some(({ kind }) => kind === 'blind')) return
    expect(weightsOf('val/acc'), `seed ${seed} ${JSON.stringify(style)}`).toEqual(
      new Set(logged.map(({ weights }) => weights)),
    )
    expect(
      [...weightsOf('loss')].filter((weights) => !lineage.includes(Number(weights))),
      `seed ${seed} ${JSON.stringify(style)}`,
    ).toEqual([])
    forks++
  })
  expect(forks).toBeGreaterThan(10)
})
