/** A version of 100,000 files, and the next one with one other file: time and memory stay in bounds. */
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { layOut } from '../../lib/artifact/store/lay-out.ts'
import { storeOf } from '../../lib/artifact/index.ts'
import type { ArtifactFile } from '../../lib/artifact/registry.ts'
import { REGISTRY_BUSY_MS } from '../../lib/artifact/limits.ts'
import { open, said } from './kit.ts'

const FILES = 100_000

it('has 100,000 files, which are read, compared, given back and removed', { timeout: 900_000 }, () => {
  const { dir, registry } = open()
  const files = Array.from({ length: FILES }, (_, i): ArtifactFile => {
    const bytes = Buffer.from(`file ${i}`)
    const sha256 = createHash('sha256').update(bytes).digest('hex')
    // As `keep` stores them, without a sync for each.
    writeFileSync(join(storeOf(dir), sha256), bytes)
    return { path: `${i % 100}/${i}.txt`, size: bytes.length, sha256, rank: 0 }
  })
  const took = (what: string, work: () => unknown): number => {
    // CPU time, which other tests do not stretch.
    const begun = process.cpuUsage()
    work()
    const { user, system } = process.cpuUsage(begun)
    const ms = Math.round((user + system) / 1000)
    console.log(`${what}: ${ms} ms of CPU, ${Math.round(process.memoryUsage.rss() / 2 ** 20)} MiB`)
    return ms
  }
  // Others wait for it no longer than they are ready to.
  expect(took('commit', () => registry.commit(said(files)))).toBeLessThan(REGISTRY_BUSY_MS)
  const before = readdirSync(storeOf(dir)).length
  const next = [...files.slice(1), { ...files[1]!, path: 'new' }]
  expect(took('next', () => registry.commit(said(next, { step: 2 })))).toBeLessThan(REGISTRY_BUSY_MS)
  // Its facts, the parts with the two paths, and their index.
  expect(readdirSync(storeOf(dir)).length - before).toBeLessThan(6)
  took('files', () => expect(registry.files(registry.find('net:1')!)).toHaveLength(FILES))
  const out = join(dir, 'out')
  took('get', () => expect(layOut(dir, registry.files(registry.find('net:2')!), out).files).toBe(FILES))
  expect(readFileSync(join(out, '7/107.txt'), 'utf8')).toBe('file 107')
  const options = { rules: [], graceMs: 0, who: 'ann', lives: () => false, assets: new Set<string>() }
  took('gc', () => expect(registry.gc(options).verdicts).toHaveLength(2))
  expect(statSync(join(storeOf(dir), 'registry.sqlite')).size).toBeLessThan(2 ** 20)
})
