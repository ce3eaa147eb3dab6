/** `npx vitest run test/reference/node-api -u` regenerates the page. */
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { ENTRY_POINTS, exportsOf, nodeApiPage } from './node-api.ts'

it('node-api.md matches the JSDoc', async () => {
  const page = join(import.meta.dirname, '../../docs/reference/node-api.md')
  await expect(nodeApiPage()).toMatchFileSnapshot(page)
})

describe.each(ENTRY_POINTS)('$module', ({ path, first }) => {
  const exported = exportsOf(path)
  const entries = exported.flatMap((entry) => [entry, ...entry.members])

  it('has the exports that the page starts with', () => {
    expect(exported.map(({ name }) => name)).toEqual(expect.arrayContaining(first))
  })

  it('describes every export, method and field', () => {
    expect(entries.filter(({ doc }) => doc === '').map(({ name }) => name)).toEqual([])
  })

  it('describes exactly the arguments of each function', () => {
    for (const { name, doc, params } of entries) {
      const described = [...doc.matchAll(/^@param (\S+) \S/gm)].map((match) => match[1])
      expect(described, name).toEqual(params ?? [])
    }
  })
})
