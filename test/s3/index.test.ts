/** The index of a bucket that several stores push to. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { describeVersion, REFERENCE_NAME, type Descriptor } from '../../lib/artifact/oci/core-manifest.ts'
import {
  addEntries, emptyIndex, findEntry, hexOf, indexText, parseIndex, withoutRemoved, type Entry,
} from '../../lib/artifact/remote/core-index.ts'

function offer(store: number, version: number): Entry {
  const at = version * 10 + store
  const { manifest } = describeVersion([], { at })
  const rest = { project: 'p', config: '', files: 0, bytes: 0, inputs: {}, tags: {} }
  return { name: 'net', version, at, manifest, aliases: [['best', at]], ...rest }
}

test('in any order of pushes, each version keeps a number of its own, and the newest has the alias',
  async () => {
  const pushes = fc.array(fc.tuple(fc.nat(2), fc.integer({ min: 1, max: 4 })), { minLength: 1 })
  await fc.assert(fc.property(pushes, (all) => {
    let index = emptyIndex()
    const times = new Map<number, number>()
    for (const pushed of all.map(([store, version]) => offer(store, version))) {
      times.set(addEntries(index, [pushed])[0]!.version, pushed.at)
      index = parseIndex(indexText(index), '')
    }
    expect(times.size).toBe(new Set(all.map(String)).size)
    for (const [number, at] of times) expect(findEntry(index, `net:${number}`, '').at).toBe(at)
    expect(index.entries.filter(({ aliases }) => aliases.length > 0)).toEqual([findEntry(index, 'net', '')])
    expect(findEntry(index, 'net:best', '').at).toBe(Math.max(...times.values()))
  }))
})

test('a removed version keeps its number, and comes back when an alias is moved to it', () => {
  const [index, old] = [emptyIndex(), offer(0, 1)]
  index.removed.push({ name: 'net', version: 1, digest: hexOf(old.manifest), at: 0, who: '', why: '' })
  expect(addEntries(index, [offer(1, 1)])).toMatchObject([{ version: 2 }])
  expect(withoutRemoved(index, [old])).toEqual([])
  const moved = withoutRemoved(index, [{ ...old, aliases: [['best', 99]] }])
  expect(addEntries(index, moved)).toMatchObject([{ version: 1, aliases: [['best', 99]] }])
})

test('descriptors of other tools are kept, and an index of another tool is refused', () => {
  const index = { ...emptyIndex(), foreign: [offer(0, 1).manifest] }
  expect(parseIndex(indexText(index), '')).toEqual(index)
  expect(() => parseIndex('{"schemaVersion":2,"manifests":[]}', 'there')).toThrow('another tool')
})

test('every name and alias gets an OCI reference of its own, and is read back unchanged', async () => {
  const component = '[A-Za-z0-9]+(([-._:@+]|--)[A-Za-z0-9]+)*'
  const word = fc.string({ unit: fc.constantFrom(...'ab-_.= é模+'), minLength: 1, maxLength: 4 })
  const names = fc.uniqueArray(fc.array(word, { minLength: 1, maxLength: 2 }).map((parts) => parts.join('/')))
  await fc.assert(fc.property(names, word, (all, alias) => {
    const index = emptyIndex()
    addEntries(index, all.map((name, i) => ({ ...offer(i, 1), name, aliases: [[alias, 1]] })))
    const { manifests } = JSON.parse(indexText(index)) as { manifests: Descriptor[] }
    const references = manifests.map(({ annotations }) => annotations![REFERENCE_NAME])
    for (const reference of references) expect(reference).toMatch(RegExp(`^${component}(/${component})*$`))
    expect(new Set(references).size).toBe(2 * all.length)
    expect(parseIndex(indexText(index), '')).toEqual(index)
  }))
})
