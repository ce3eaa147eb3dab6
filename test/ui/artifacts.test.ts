/** What the server says of artifacts, over a real registry: storage through gc, damage, large lineages. */
import { readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { storageBy } from '../../lib/artifact/retention/core-storage.ts'
import { storeOf } from '../../lib/artifact/index.ts'
import { parseRule } from '../../lib/artifact/registry.ts'
import { Catalog, type Entry } from '../../lib/ui/artifacts/core-catalog.ts'
import { Lineages } from '../../lib/ui/artifacts/core-graph.ts'
import { layoutOf, NODE } from '../../lib/ui/artifacts/core-layout.ts'
import { FIRST_PAGE } from '../../lib/ui/artifacts/core-paging.ts'
import { GROUPINGS, Usage } from '../../lib/ui/artifacts/core-usage.ts'
import { ArtifactData } from '../../lib/ui/artifacts/data.ts'
import type { Overview, StorageReport } from '../../lib/ui/artifacts/types.ts'
import type { RunSource } from '../../lib/ui/index.ts'
import { open, said } from '../artifact/kit.ts'
import { scratch } from '../journal/helpers.ts'

const dataOf = (dir: string): ArtifactData =>
  new ArtifactData({ dir, list: () => [] } as unknown as RunSource)
const OVERVIEW = { ...FIRST_PAGE, show: 'overview', of: '' } as const

const storageWhen = (data: ArtifactData, isNew: (report: StorageReport) => boolean): Promise<StorageReport> =>
  vi.waitUntil(async () => {
    const { storage } = await data.answer(OVERVIEW) as Overview
    return storage !== null && isNew(storage) ? storage : undefined
  }, 60_000)

const bytesOnDisk = (dir: string): number => readdirSync(storeOf(dir)).filter((name) => /^\w{64}$/.test(name))
  .reduce((sum, name) => sum + statSync(join(storeOf(dir), name)).size, 0)

it('creates nothing where there is no registry', async () => {
  const dir = scratch()
  expect(await dataOf(dir).answer(OVERVIEW)).toMatchObject({ names: { total: 0 } })
  expect(readdirSync(dir)).toEqual([])
})

it('counts the bytes that are on disk, before gc and after each of its steps', async () => {
  const later = Date.now() + 3_600_000
  const { dir, registry, file } = open({ now: () => later })
  const data = dataOf(dir)
  for (const step of [1, 2, 3]) {
    const files = [file('frozen', 'f'.repeat(9000)), file('head', String(step).repeat(1000))]
    registry.commit(said(files, { step, at: Date.now() }))
    expect((await storageWhen(data, ({ logged }) => logged === step * 10_000)).stored).toBe(bytesOnDisk(dir))
  }
  const peak = bytesOnDisk(dir)
  const gc = { rules: [parseRule('net: last 1')], who: 'me', lives: () => false, assets: new Set<string>() }
  const { bytes } = registry.gc({ ...gc, graceMs: 1000 }).waiting
  expect(await storageWhen(data, ({ waiting }) => waiting > 0))
    .toMatchObject({ stored: peak, waiting: bytes })
  registry.gc({ ...gc, graceMs: 0 })
  registry.close()
  const { growth, logged } = await storageWhen(data, ({ waiting }) => waiting === 0)
  expect([logged, ...growth.stored.slice(-2)]).toEqual([30_000, peak, bytesOnDisk(dir)])
  expect(await data.answer({ ...FIRST_PAGE, show: 'version', of: 'net:1' }))
    .toEqual({ problem: expect.stringContaining('removed by gc') })
})

it('says what is damaged, and shows the rest', async () => {
  const { dir, registry, file } = open()
  rmSync(join(storeOf(dir), registry.commit(said([file('a', 'a')])).digest))
  registry.close()
  const data = dataOf(dir)
  expect((await storageWhen(data, () => true)).unreadable).toEqual(['net:1'])
  expect(await data.answer({ ...FIRST_PAGE, show: 'version', of: 'net:latest' }))
    .toMatchObject({ metrics: { loss: 0.5 }, listed: { problem: expect.stringContaining('manifest') } })
  writeFileSync(join(storeOf(dir), 'registry.sqlite'), 'not a database'.repeat(100))
  expect(await data.answer(OVERVIEW))
    .toEqual({ problem: expect.stringContaining('cannot read the registry') })
})

it('has running totals that count shared contents once, and for no group as its own', async () => {
  const word = fc.constantFrom('a', 'b', 'c')
  const version = fc.record({ name: word, run: word, type: word, sizes: fc.array(fc.nat(20)) })
  await fc.assert(fc.property(fc.array(version), (versions) => {
    const usage = new Usage()
    for (const one of versions) {
      usage.addVersion(one)
      for (const size of one.sizes) usage.addContent(one, String(size), size)
    }
    for (const by of GROUPINGS) {
      for (const { group, bytes, own } of usage.totals()[by]) {
        const sizesOf = (isOwn: boolean): number[] =>
          [...new Set(versions.filter((one) => (one[by] === group) === isOwn).flatMap(({ sizes }) => sizes))]
        expect(bytes).toBe(sizesOf(true).reduce((sum, size) => sum + size, 0))
        const unshared = sizesOf(true).filter((size) => !sizesOf(false).includes(size))
        expect(own).toBe(unshared.reduce((sum, size) => sum + size, 0))
      }
      expect(usage.totals()[by]).toEqual(storageBy(versions.map((one) =>
        ({ group: one[by], versions: 1, contents: new Map(one.sizes.map((size) => [String(size), size])) }))))
    }
  }))
})

/** Versions `net:0`, `net:1`, …, each with its run and the numbers of the versions that it was made from. */
const catalogOf = (versions: readonly (readonly [string, number[]])[]): Catalog =>
  new Catalog(new Map(versions.map(([run, used], at): [string, Entry] => [`net:${at}`, {
    id: `net:${at}`, name: 'net', version: at, type: 'model', run, at, used: used.map((one) => `net:${one}`),
    step: null, digest: '', files: 0, bytes: 0, missing: '', aliases: [], tags: {}, loggedBy: [],
    isRemoved: false, project: 'p',
  }])))

it('folds thousands of versions by run, but not the one that another run has read', () => {
  const made = Array.from({ length: 5000 }, (_, i): [string, number[]] => [`run-${i % 4}`, [0]])
  const catalog = catalogOf([['first', []], ...made])
  const lineages = new Lineages(catalog, [{ run: 'test', used: ['net:4996'] }])
  const { nodes, edges, isCut } = lineages.graphOf(catalog.entries.get('net:0')!)
  expect([nodes.length, isCut, edges.at(-1)]).toEqual([7, false, [5, 6]])
  expect([nodes[1], ...nodes.slice(5)]).toMatchObject(
    [{ id: 'net:5000', folded: 1248 }, { id: 'net:4996', folded: 0 }, { kind: 'run', run: 'test' }])
})

it('cuts a long chain of versions, and says so', () => {
  const catalog = catalogOf(Array.from({ length: 5000 }, (_, i) => [`run-${i}`, [i - 1]]))
  const { nodes, isCut } = new Lineages(catalog, []).graphOf(catalog.entries.get('net:100')!)
  expect([nodes.length, isCut]).toEqual([9, true])
})

it('lays out any lineage, also with cycles, so that no node covers another', async () => {
  const version = fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.array(fc.nat(12), { maxLength: 3 }))
  await fc.assert(fc.property(fc.array(version, { minLength: 1 }), (versions) => {
    const catalog = catalogOf(versions)
    const { corners, width, height } = layoutOf(new Lineages(catalog, []).graphOf(catalog.versions[0]!))
    for (const { x, y } of corners) {
      expect(y >= 0 && x + NODE.width <= width && y + NODE.height <= height).toBe(true)
      expect(corners.filter((other) => other.x === x && Math.abs(other.y - y) < NODE.height)).toHaveLength(1)
    }
  }))
})
