/** Repairing damaged content by logging it again. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { contentPath, keep } from '../../lib/artifact/index.ts'
import { Known, storePart } from '../../lib/artifact/part.ts'
import { STAMP_FROM_BYTES } from '../../lib/artifact/limits.ts'
import { scratch } from '../journal/helpers.ts'
import { python } from '../python/kit.ts'
import { damage, registerHooks } from './damage-kit.ts'

registerHooks()

it.each([10, 1 << 20, STAMP_FROM_BYTES])('logging a %i-byte file again repairs it', async (size) => {
  const [parent, path] = [scratch(), join(scratch(), 'model.pt')]
  const bytes = Buffer.alloc(size, 'w')
  writeFileSync(path, bytes)
  const stored = contentPath(parent, keep(parent, path))
  const known = new Known()
  const order = { parent, said: { name: 'net', type: 'model', step: 1, call: 0, path }, rank: 0 }
  const asVersion = () => storePart({ ...order, at: Date.now() }, known, () => {})
  for (const log of [
    asVersion,
    asVersion,
    () => keep(parent, path),
    () => keep(parent, bytes),
    () => python(`from rankzero._media.assets import keep; keep("${parent}", "${path}")`),
  ]) {
    damage(stored)
    await log()
    expect(readFileSync(stored).equals(bytes)).toBe(true)
  }
})
