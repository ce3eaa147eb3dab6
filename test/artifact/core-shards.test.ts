/** Which rank's view of a file counts when several ranks log one directory. */
import { expect, it } from 'vitest'
import { reconcile, suggestedRank, type Shard } from '../../lib/artifact/core-shards.ts'

/** A file's value is its content, or how it changed. */
function shard(rank: number, files: Record<string, string>, source = 'shared'): Shard {
  const entries = Object.entries(files)
  const unsettled = entries.filter(([, value]) => ['busy', 'changed'].includes(value))
  return {
    rank,
    part: {
      source, unsettled: unsettled.map(([path, how]) => ({ path, duringCall: how === 'busy', error: path })),
    },
    files: entries.filter((one) => !unsettled.includes(one))
      .map(([path, sha256]) => ({ path, sha256, size: 1, rank })),
  }
}

function outcome(...shards: Shard[]): [files: string[], errors: object] {
  const { files, errors } = reconcile(shards)
  return [files.map(({ path, sha256 }) => `${path}=${sha256}`), Object.fromEntries(errors)]
}

it('finds the rank in a file name', () => {
  const names = ['step-100-shard-3.pt', 'rank2/optim.pt', 'a1/model_5.pt', 'model-1-of-2.pt', 'config.json']
  expect(names.map(suggestedRank)).toEqual([3, 2, 5, null, null])
})

it.each(['half written', 'busy', 'changed'])('takes a shard from its writer if others saw it %s', (seen) => {
  const first = shard(0, { 'shard-0': 'a', 'shard-1': seen })
  expect(outcome(first, shard(1, { 'shard-0': 'next', 'shard-1': 'b' })))
    .toEqual([['shard-0=a', 'shard-1=b'], {}])
})

it('keeps equal names of different directories', () => {
  expect(outcome(shard(0, { 'part-1': 'a' }, 'x'), shard(1, { 'part-1': 'b' }, 'y')))
    .toEqual([['part-1=a', 'part-1=b'], {}])
})

it('rejects a changed file of unknown writer, although another rank has a later state of it', () => {
  expect(outcome(shard(0, { model: 'changed' }), shard(1, { model: 'next' }))[1]).toEqual({ 0: 'model' })
})

it("rejects a file that was being written, unless it is another rank's", () => {
  expect(outcome(shard(0, { 'shard-1.tmp': 'busy' }), shard(1, { 'shard-1': 'b' })))
    .toEqual([['shard-1=b'], {}])
  expect(outcome(shard(0, { model: 'busy' }), shard(1, { model: 'b' }))).toEqual([['model=b'], {}])
  expect(outcome(shard(0, { model: 'busy' }), shard(1, {}))[1]).toEqual({ 0: 'model' })
})
