import { expect, it } from 'vitest'
import { superviseOptions } from '../../lib/cli/run.ts'

const declaredBy = (flags: Record<string, string>, env = {}) =>
  superviseOptions(['train'], flags, { env: { RANKZERO_CLI: '["rankzero"]', ...env } }).declared

it.each<Record<string, string>>([{}, { nodes: '1' }, { nodes: '1', nodeRank: '0', head: 'a' }])(
  '%j is a job on one node',
  (flags) => {
    expect(declaredBy(flags)).toBeNull()
  },
)

it.each([0, 1])('declares node %i of two', (nodeRank) => {
  expect(declaredBy({ nodes: '2', nodeRank: `${nodeRank}`, head: 'a' })).toMatchObject({
    nodes: 2,
    nodeRank,
    host: 'a',
  })
})

it.each<[Record<string, string>, string]>([
  [{ nodes: '1', nodeRank: '1', head: 'a' }, '--node-rank'],
  [{ nodes: '2', nodeRank: '2', head: 'a' }, '--node-rank'],
  [{ nodes: '2' }, 'needed together'],
  [{ nodeRank: '0' }, 'needed together'],
  [{ nodes: '2', nodeRank: '0', head: 'a', nproc: '2' }, 'cannot be used with --nproc'],
])('refuses %j', (flags, message) => {
  expect(() => declaredBy(flags)).toThrow(message)
})

it('reads the variables, unless an outer supervisor has used them', () => {
  const env = { RANKZERO_NODES: '2', RANKZERO_NODE_RANK: '1', RANKZERO_HEAD: 'a' }
  expect(declaredBy({}, env)).toMatchObject({ nodes: 2, nodeRank: 1 })
  expect(declaredBy({}, { ...env, RANKZERO_SUPERVISOR: '1:2:3' })).toBeNull()
})
