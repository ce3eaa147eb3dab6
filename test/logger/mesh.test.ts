import { expect, test } from 'vitest'
import { parseMesh } from '../../lib/logger/values/mesh.ts'
import { python } from '../python/kit.ts'

const CASES: [mesh: unknown, worldSize: number | null, outcome: string][] = [
  [{ pp: 2, dp_shard: 3 }, 6, '[["pp",2],["dp_shard",3]]'],
  [{ pp: 2, dp: 2 }, 8, 'has 4 ranks (pp=2, dp=2), but the world size is 8'],
  [{ dp: 1 }, null, 'cannot be combined with rank'],
  [{}, 1, '1 to 16 dimensions'],
  [[2, 2], 4, '1 to 16 dimensions'],
  [Object.fromEntries([...'abcdefghijklmnopq'].map((name) => [name, 1])), 1, '1 to 16 dimensions'],
  [{ dp: -2, tp: -2 }, 4, "size for 'dp' that is not a positive integer"],
  [{ dp: 0.5, tp: 8 }, 4, "size for 'dp' that is not a positive integer"],
  [{ dp: true }, 1, "size for 'dp' that is not a positive integer"],
  [{ '=dp': 1 }, 1, "invalid dimension name '=dp'"],
  [{ ['d'.repeat(65)]: 1 }, 1, 'invalid dimension name'],
]

const PARSE = `
import json, sys
from rankzero import RankzeroError
from rankzero._rank.mesh import parse_mesh
for mesh, world_size, _ in json.load(sys.stdin):
    try:
        print(json.dumps(parse_mesh(mesh, 0, world_size)["mesh"], separators=(",", ":")))
    except RankzeroError as error:
        print(error)
`

test('both clients accept and refuse the same meshes', () => {
  const inNode = CASES.map(([mesh, worldSize]) => {
    try {
      return JSON.stringify(parseMesh(mesh, worldSize))
    } catch (error) {
      return String(error)
    }
  })
  const expected = CASES.map(([, , outcome]) => expect.stringContaining(outcome))
  expect(inNode).toEqual(expected)
  expect(python(PARSE, JSON.stringify(CASES)).trim().split('\n')).toEqual(expected)
})
