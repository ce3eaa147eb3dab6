/** The store of contents: whole or not there, each once, the same from both clients. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync, mkdirSync, readdirSync, statSync, symlinkSync, rmSync, truncateSync, utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { contentOf, contentPath, isThere, keep, storeOf } from '../../lib/artifact/index.ts'
import { assetBody } from '../../lib/logger/assets/assets.ts'
import { ASSET_BYTES_MAX } from '../../lib/artifact/limits.ts'
import { scratch } from '../journal/helpers.ts'
import { python } from '../python/kit.ts'

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

/** Bodies of assets, and why others have none, as Python says. */
const pythons = (dir: string, sources: string): unknown => JSON.parse(python(`
import json, sys
from rankzero._media.assets import asset_body
def body(source, name=None, kind="asset", step=None, metadata=None):
    try:
        return asset_body(${JSON.stringify(dir)}, source, name, kind, step, metadata)
    except Exception as error:
        return str(error)
print(json.dumps([${sources}]))`))

function failure(work: () => unknown): string {
  try {
    return `nothing failed: ${JSON.stringify(work())}`
  } catch (error) {
    return (error as Error).message
  }
}

async function read(parent: string, content: { size: number; sha256: string }): Promise<Buffer> {
  const parts: Uint8Array[] = []
  for await (const part of contentOf(parent, content)) parts.push(part)
  return Buffer.concat(parts)
}

describe('the store of contents', () => {
  it('tells what went wrong first, also where the directory goes meanwhile', () => {
    const dir = join(scratch('disk'), 'runs')
    const bytes = Buffer.alloc(1)
    Object.defineProperty(bytes, 'length', { get: () => {
      rmSync(storeOf(dir), { recursive: true, force: true })
      return ASSET_BYTES_MAX + 1
    } })
    expect(failure(() => keep(dir, bytes))).toMatch(/over the limit of .*: log a reference/)
  })

  it('has equal bytes once, whoever stores them, and gives them back', async () => {
    const dir = join(scratch('disk'), 'runs')
    const bytes = Buffer.alloc(3_000_001, 'rank')
    const file = join(scratch('disk'), 'model ü.bin')
    writeFileSync(file, bytes)
    const content = { size: bytes.length, sha256: sha256(bytes) }
    expect([keep(dir, file), keep(dir, bytes)]).toEqual([content, content])
    const uri = new URL(`file://${file}`).href
    const metadata = { a: [1, NaN], b: { c: true } }
    const ours = [
      assetBody(dir, file, { step: 7, metadata }), assetBody(dir, bytes, { name: 'x', type: 'image' }),
      assetBody(dir, { uri }, {}), assetBody(dir, { uri: 's3://b/k.pt?v=1', size: 5 }, {}),
    ]
    // What is found there counts as new, so that gc leaves it.
    const renewed = (store: () => unknown): unknown => {
      utimesSync(contentPath(dir, content), 0, 0)
      const found = store()
      expect(statSync(contentPath(dir, content)).mtimeMs).toBeGreaterThan(Date.now() - 3_600_000)
      return found
    }
    expect(renewed(() => keep(dir, bytes))).toEqual(content)
    const theirs = renewed(() => pythons(dir, `body(${JSON.stringify(file)}, None, "asset", 7,
      {"a": [1, float("nan")], "b": {"c": True}}), body(b"rank" * 750000 + b"r", "x", "image"),
      body({"uri": ${JSON.stringify(uri)}}), body({"uri": "s3://b/k.pt?v=1", "size": 5})`))
    expect(theirs).toEqual(ours)
    expect(ours[2]).toMatchObject({ ...content, uri, step: null })
    expect(readdirSync(storeOf(dir))).toEqual([content.sha256])
    expect(statSync(storeOf(dir)).mode & 0o777).toBe(0o700)
    expect((await read(dir, content)).equals(bytes)).toBe(true)
    expect((await read(dir, keep(dir, new Uint8Array()))).length).toBe(0)
  })

  it('gives no other bytes than those of the name', async () => {
    const dir = scratch('disk')
    const content = keep(dir, Buffer.from('as it was'))
    chmodSync(contentPath(dir, content), 0o600)
    writeFileSync(contentPath(dir, content), 'as it is!')
    await expect(read(dir, content)).rejects.toThrow('is damaged')
    writeFileSync(contentPath(dir, content), 'shorter')
    expect(isThere(dir, content)).toBe(false)
    expect(keep(dir, Buffer.from('as it was'))).toEqual(content)
    expect((await read(dir, content)).toString()).toBe('as it was')
  })

  it('takes what is no whole plain file from neither client, and is left as it was', () => {
    const place = scratch('disk')
    const dir = join(place, 'runs')
    const paths = ['fifo', 'gone', 'large'].map((name) => join(place, name))
    execFileSync('mkfifo', [paths[0]!])
    writeFileSync(paths[2]!, '')
    truncateSync(paths[2]!, ASSET_BYTES_MAX + 1)
    const wanted = [
      /fifo is not a regular/, /ENOENT|No such file/, /large is \d+ bytes, over the limit.*refer/,
    ]
    const ours = paths.map((path) => failure(() => assetBody(dir, path, {})))
    const theirs = pythons(dir, paths.map((path) => `body(${JSON.stringify(path)})`).join(', ')) as string[]
    for (const [i, words] of wanted.entries()) {
      expect(ours[i]).toMatch(words)
      expect(theirs[i]).toMatch(words)
    }
    expect(failure(() => assetBody(dir, Buffer.from(''), { step: 0.5 }))).toMatch(/its step must be/)
    expect(failure(() => assetBody(dir, { uri: 's3://b', sha256: 'abc' }, {}))).toMatch(/its sha256 must be/)
    expect(pythons(dir, 'body(b"", step=0.5), body({"uri": "s3://b", "sha256": "abc"})'))
      .toEqual([expect.stringMatching(/its step must be/), expect.stringMatching(/its sha256 must be/)])
    expect(readdirSync(storeOf(dir))).toEqual([])
  })

  it('is used when it is ours alone only', () => {
    for (const make of [
      (store: string): void => { mkdirSync(store); chmodSync(store, 0o777) },
      (store: string): void => {
        const open = scratch('disk')
        chmodSync(open, 0o777)
        symlinkSync(open, store)
      },
    ]) {
      const dir = scratch('disk')
      make(storeOf(dir))
      expect(failure(() => keep(dir, Buffer.from('a')))).toMatch(/writable by other users/)
      expect(pythons(dir, 'body(b"a")')).toEqual([expect.stringMatching(/writable by other users/)])
    }
  })

  it('takes no file that changes while Python reads it', () => {
    const dir = scratch('disk')
    const said = python(`
import os, subprocess, sys
from rankzero._media.assets import asset_body
path = os.path.join(${JSON.stringify(dir)}, "model.bin")
with open(path, "wb") as file:
    file.truncate(200_000_000)
writer = subprocess.Popen(["sh", "-c", 'while :; do echo more >> "$0"; done', path])
while os.path.getsize(path) == 200_000_000:
    pass
try:
    print(asset_body(${JSON.stringify(dir)}, path, None, "asset", None, None))
except ValueError as error:
    print(error)
writer.kill()
`)
    expect(said).toMatch(/model\.bin changed while it was being read/)
    expect(readdirSync(storeOf(dir))).toEqual([])
  })
})
