/** The registry: what runs say becomes versions, once, with names that move. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { storeOf } from '../../lib/artifact/index.ts'
import { openRegistry, parseRule, type ArtifactFile, type Registry } from '../../lib/artifact/registry.ts'
import { storeFindings } from '../../lib/cli/doctor/places.ts'
import { MANIFEST_BYTES_MAX } from '../../lib/artifact/limits.ts'
import { scratch } from '../journal/helpers.ts'
import { open, said } from './kit.ts'

const numbers = (registry: Registry): string[] =>
  registry.list().map(({ name, version, state }) => `${name}:${version} ${state}`)

describe('a version', () => {
  it('is what was said, by its number, its aliases and latest', () => {
    const { registry, file } = open()
    const files = [file('b/model.pt', 'weights'), file('a.json', '{}', 3)]
    const made = registry.commit(said(files, { aliases: ['best', 'latest'], used: ['digits:2'] }))
    expect(made).toMatchObject({
      name: 'net', version: 1, state: 'complete', files: 2, bytes: 9, aliases: ['best'],
      metrics: { loss: 0.5 }, used: ['digits:2'], tags: {}, missing: [],
    })
    for (const name of ['net', 'net:1', 'net:v1', 'net:best', 'net:latest']) {
      expect(registry.find(name)).toEqual(made)
    }
    for (const name of ['net:2', 'net:worst', 'other']) expect(registry.find(name)).toBeNull()
    expect(registry.files(made)).toEqual([files[1], files[0]])
  })

  it('is one, however often a run says it, and its aliases stay where people moved them', () => {
    const { registry, file } = open()
    const first = said([file('a', '1')], { aliases: ['best'] })
    const second = said([file('a', '2')], { step: 2 })
    registry.commit(first)
    registry.commit(second)
    registry.alias('net', 2, 'best', 'ann')
    expect(registry.commit(first).version).toBe(1)
    expect(registry.commit(second).version).toBe(2)
    expect(numbers(registry)).toEqual(['net:1 complete', 'net:2 complete'])
    expect(registry.find('net:best')?.version).toBe(2)
    expect(registry.audit().map(({ who, detail }) => `${who}: ${detail}`))
      .toEqual(['run r1: best', 'ann: best, before net:1'])
  })

  it('is the newest one where the files are the same, from whatever run', () => {
    const { registry, file } = open()
    registry.commit(said([file('a', '1')]))
    expect(registry.commit(said([file('a', '1')], { run: 'r2', step: 7, aliases: ['again'] })))
      .toMatchObject({ version: 1, run: 'r1', aliases: ['again'] })
    expect(registry.list({ run: 'r2' })).toHaveLength(1)
    registry.commit(said([file('a', '2')], { step: 2 }))
    // Of before the newest: a new one, and what r2 said at step 7 is still the first.
    expect(registry.commit(said([file('a', '1')], { step: 3 })).version).toBe(3)
    expect(registry.commit(said([file('a', '1')], { run: 'r2', step: 7 })).version).toBe(1)
  })

  it('is incomplete until the last rank has given its part', () => {
    const { registry, file } = open()
    const parts = [0, 1, 2].map((rank) => file(`__${rank}_0.distcp`, `part ${rank}`, rank))
    const first = registry.commit(said(parts.slice(0, 1), { missing: [1, 2] }))
    expect(first.state).toBe('incomplete')
    expect(registry.find('net')).toBeNull()
    expect(registry.commit(said(parts.slice(1, 2), { missing: [2] })))
      .toMatchObject({ missing: [2], files: 2 })
    const whole = registry.commit(said(parts))
    expect(whole).toMatchObject({ version: 1, state: 'complete', files: 3 })
    // Who has not heard of the others changes nothing any more.
    expect(registry.commit(said(parts.slice(0, 1), { missing: [1, 2] }))).toEqual(whole)
    expect(registry.files(registry.find('net')!)).toEqual(parts)
  })

  it('has a file of each rank where these differ, and no path that leads out of it', () => {
    const { registry, file } = open()
    const files = [
      file('s', 'x', 2), file('s', 'y', 1), file('t', 'z', 1), file('t', 'z', 2), file('t/u', 'v', 2),
      file('rank-2/s', 'w', 0),
    ]
    expect(registry.files(registry.commit(said(files))).map(({ path, rank }) => [path, rank]))
      .toEqual([['rank-2/rank-2/s', 2], ['rank-2/s', 0], ['rank-2/t/u', 2], ['s', 1], ['t', 1]])
    for (const path of ['../a', '/a', 'a/../../b', 'a//b', '', 'a\0']) {
      expect(() => registry.commit(said([file(path, 'x')]))).toThrow('invalid file in artifact')
    }
    expect(() => registry.commit(said([], { name: '../x' }))).toThrow('has an empty, "."')
  })

  it('keeps references, with all that is known of them', () => {
    const { registry } = open()
    const files: ArtifactFile[] = [
      { path: 'a', rank: 0, size: null, sha256: null, uri: 's3://b/a' },
      { path: 'b', rank: 0, size: 12, sha256: 'ab'.repeat(32), uri: 's3://b/b', etag: '"x"' },
    ]
    const made = registry.commit(said(files))
    expect(made.bytes).toBe(0)
    expect(registry.files(made)).toEqual(files)
    const changed = files.map((one) => ({ ...one, etag: '"y"' }))
    expect(registry.commit(said(changed, { step: 2 })).version).toBe(2)
  })
})

describe('the store', () => {
  it('is an OCI image layout, in which each digest leads to its bytes', () => {
    const { dir, registry, file } = open()
    const made = registry.commit(said([file('a', 'bytes')], { aliases: ['best'] }))
    const store = storeOf(dir)
    const json = (path: string): unknown => JSON.parse(readFileSync(join(store, path), 'utf8'))
    expect(json('oci-layout')).toEqual({ imageLayoutVersion: '1.0.0' })
    const { manifests } = json('index.json') as { manifests: { digest: string; annotations: object }[] }
    expect(manifests.map(({ annotations }) => Object.values(annotations)[0])).toEqual(['net:1', 'net:best'])
    expect(manifests[0]!.digest).toBe(`sha256:${made.digest}`)
    const blob = (digest: string): string => `blobs/sha256/${digest.slice(7)}`
    const { config, layers } = json(blob(manifests[0]!.digest)) as
      { layers: { digest: string }[]; config: { digest: string } }
    expect(json(blob(config.digest))).toMatchObject({ name: 'net', run: 'r1', step: 1 })
    expect(readFileSync(join(store, blob(layers[0]!.digest)), 'utf8')).toBe('bytes')
  })

  it('can be copied with links followed: new, with the cycle of an earlier release, after gc', () => {
    const { dir, registry, file } = open()
    const blobs = join(storeOf(dir), 'blobs/sha256')
    const copy = (): string[] => {
      const to = join(scratch(), 'copy')
      execFileSync('cp', ['-rL', dir, to])
      return readdirSync(join(storeOf(to), 'blobs/sha256')).sort()
    }
    for (const step of [1, 2]) registry.commit(said([file('a', `${step}`)], { step }))
    registry.close()
    const linked = copy()
    expect(linked).toHaveLength(6)
    rmSync(blobs, { recursive: true })
    symlinkSync('..', blobs)
    const again = openRegistry(dir, { now: () => Date.now() + 1000 })
    expect(copy()).toEqual(linked)
    const rules = [parseRule('net: last 1')]
    again.gc({ rules, graceMs: 0, who: 'me', lives: () => false, assets: new Set() })
    expect(copy()).toHaveLength(3)
  })

  it('works where no link can be made, and doctor says what that means', () => {
    const { dir, registry, file } = open()
    expect(storeFindings(dir)).toEqual([])
    registry.commit(said([file('a', '1')]))
    expect(storeFindings(dir)).toEqual([])
    rmSync(join(storeOf(dir), 'blobs/sha256'), { recursive: true })
    mkdirSync(join(storeOf(dir), 'blobs/sha256'))
    expect(registry.files(registry.find('net')!)).toHaveLength(1)
    expect(storeFindings(dir)).toMatchObject([{ level: 'info', remedy: expect.stringContaining('skopeo') }])
  })

  it('parts a large manifest so that a version with another file shares nearly all of it', () => {
    const { dir, registry, file } = open()
    const one = file('x', 'x')
    const files = Array.from({ length: 20_000 }, (_, i) => ({ ...one, path: `images/${i}.png` }))
    const made = registry.commit(said(files))
    expect(registry.files(made)).toHaveLength(20_000)
    const parts = (digest: string): string[] => {
      const index = JSON.parse(readFileSync(join(storeOf(dir), digest), 'utf8')) as
        { manifests: { digest: string }[] }
      return index.manifests.map((part) => part.digest.slice(7))
    }
    for (const digest of parts(made.digest)) {
      expect(statSync(join(storeOf(dir), digest)).size).toBeLessThan(MANIFEST_BYTES_MAX)
    }
    const next = registry.commit(said([...files, { ...one, path: 'more' }], { step: 2 }))
    const before = new Set(parts(made.digest))
    // The facts of the version, and the part with the new file.
    expect(parts(next.digest).filter((digest) => !before.has(digest))).toHaveLength(2)
  })
})
