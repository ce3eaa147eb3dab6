/** Damaged content keeps its size and, like a failing disk's, its modification time. */
import { readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, vi } from 'vitest'
import { contentPath, keep, renew } from '../../lib/artifact/index.ts'
import { layOut } from '../../lib/artifact/store/lay-out.ts'
import { useVersion } from '../../lib/artifact/use.ts'
import { STAMP_FROM_BYTES, STAMP_SETTLED_MS, STAMP_VALID_MS } from '../../lib/artifact/limits.ts'
import { scratch } from '../journal/helpers.ts'
import { open, said } from './kit.ts'
import { damage, registerHooks } from './damage-kit.ts'

registerHooks()

it('use refuses damaged content, also of a version that it has laid out before', () => {
  const { dir, registry, file } = open()
  const model = file('model.pt', 'weights')
  registry.commit(said([model]))
  const { path } = useVersion(dir, 'net')
  damage(join(path, 'model.pt'))
  expect(() => useVersion(dir, 'net')).toThrow(/model.pt is damaged/)
  file('model.pt', 'weights')
  expect(readFileSync(join(useVersion(dir, 'net').path, 'model.pt'), 'utf8')).toBe('weights')
})

it('equal files make a new version if the manifest of the last one is damaged', () => {
  const { dir, registry, file } = open()
  const files = [file('model.pt', 'weights')]
  damage(join(dir, '.assets', registry.commit(said(files)).digest))
  expect(registry.files(registry.commit(said(files, { run: 'r2' })))).toMatchObject(files)
})

it('a large file is not read again until it changes, a day passes, or a reader finds it damaged', () => {
  const dir = scratch()
  const content = keep(dir, Buffer.alloc(STAMP_FROM_BYTES))
  const check = () => {
    let read = 0
    return [renew(dir, content, (count) => { read += count }), read / content.size]
  }
  const skip = (ms: number) => vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + ms })
  skip(2 * STAMP_SETTLED_MS)
  expect([check(), check()]).toEqual([[true, 1], [true, 0]])
  skip(STAMP_VALID_MS)
  expect([check(), check()]).toEqual([[true, 1], [true, 0]])
  damage(contentPath(dir, content))
  expect(check()).toEqual([false, 1])
  // A failing disk leaves the stamp valid.
  const { ino, size, mtimeNs, ctimeNs } = statSync(contentPath(dir, content), { bigint: true })
  const stamp = join(dir, '.assets', `.stamp-${content.sha256}`)
  writeFileSync(stamp, `${ino}-${size}-${mtimeNs}-${ctimeNs} ${Date.now()}`)
  expect(check()).toEqual([true, 0])
  expect(() => layOut(dir, [{ path: 'a', rank: 0, ...content }], join(dir, 'out'))).toThrow(/its digest/)
  expect(check()).toEqual([false, 1])
})
