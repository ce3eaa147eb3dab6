/** What one rank gives to a version: which files, each read and stored once, or an error that names one. */
import {
  appendFileSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync, utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { contentPath, storeOf } from '../../lib/artifact/index.ts'
import { Known, storePart, type StoredPart } from '../../lib/artifact/part.ts'
import type { ArtifactSaid, PartFile } from '../../lib/record/artifact.ts'
import { scratch } from '../journal/helpers.ts'

class World {
  readonly parent = join(scratch('disk'), 'runs')
  readonly ck = join(scratch('disk'), 'ck')
  readonly known = new Known()
  read = 0

  constructor(files: Record<string, string>) {
    for (const [name, text] of Object.entries(files)) this.write(name, text)
  }

  write(name: string, text: string): void {
    mkdirSync(join(this.ck, name, '..'), { recursive: true })
    writeFileSync(join(this.ck, name), text)
  }

  store(rank = 0, more: Partial<ArtifactSaid> = {}, at = Date.now()): Promise<StoredPart> {
    const said = { name: 'net', type: 'model', step: 1, call: 0, path: this.ck, ...more }
    return storePart({ parent: this.parent, said, rank, at }, this.known, (count) => { this.read += count })
  }

  list(part: StoredPart): PartFile[] {
    return JSON.parse(readFileSync(contentPath(this.parent, part.list), 'utf8')) as PartFile[]
  }
}

const sharded = {
  '.metadata': 'm', '__0_0.distcp': 'a', '__1_0.distcp': 'b', '__1_1.distcp': 'a', 'x/cfg': 'c',
}

describe('the part of a rank', () => {
  it('has the files that are its own, and those of nobody', async () => {
    const world = new World(sharded)
    const part = await world.store(1)
    expect(part).toMatchObject({ files: 4, bytes: 4, sharded: true })
    expect(world.list(part).map(({ path }) => path))
      .toEqual(['.metadata', '__1_0.distcp', '__1_1.distcp', 'x/cfg'])
    const zero = new World({
      'bf16_zero_pp_rank_1_mp_rank_00_optim_states.pt': 'a', 'mp_rank_00_model_states.pt': 'b',
    })
    expect([(await zero.store(0)).files, (await zero.store(1)).files]).toEqual([1, 2])
    expect(await world.store(1, { sharded: false })).toMatchObject({ files: 5, sharded: false })
  })

  it('stores equal bytes once, and reads an unchanged file once', async () => {
    const world = new World(sharded)
    await world.store(1)
    const read = world.read
    expect(await world.store(1)).toEqual(await world.store(1))
    expect(world.read).toBe(read)
    // The same bytes in a new file, as each save of a checkpoint has them.
    const before = readdirSync(storeOf(world.parent)).length
    rmSync(join(world.ck, '__1_0.distcp'))
    world.write('__1_0.distcp', 'b')
    await world.store(1)
    expect([world.read - read, readdirSync(storeOf(world.parent)).length]).toEqual([1, before])
  })

  it('reads large bytes that the store has, and writes nothing', async () => {
    const world = new World({ model: 'm'.repeat(3_000_000) })
    const first = await world.store()
    const next = await storePart({
      parent: world.parent, said: { name: 'x', type: 'model', step: 1, call: 0, path: world.ck }, rank: 0,
      at: Date.now(),
    }, new Known(), () => {
      expect(readdirSync(storeOf(world.parent)).filter((name) => name.startsWith('.'))).toEqual([])
    })
    expect(next).toEqual(first)
  })

  it('stores again what somebody has removed from the store', async () => {
    const world = new World({ model: 'bytes' })
    const first = await world.store()
    rmSync(storeOf(world.parent), { recursive: true })
    expect(await world.store()).toEqual(first)
    const sha256 = world.list(first)[0]!.sha256!
    expect(readFileSync(contentPath(world.parent, { size: 5, sha256 }), 'utf8')).toBe('bytes')
  })

  it('names a file that changed after it was logged, and one that is gone', async () => {
    const world = new World(sharded)
    const at = Date.now()
    const late = new Date(at + 5000)
    utimesSync(join(world.ck, '__1_1.distcp'), late, late)
    await expect(world.store(1, {}, at)).rejects.toThrow(/__1_1\.distcp changed after it was logged/)
    utimesSync(join(world.ck, 'x/cfg'), late, late)
    await expect(world.store(0, {}, at)).rejects.toThrow(/cfg changed after it was logged/)
    const gone = world.store(0, { path: join(world.ck, 'gone') })
    await expect(gone).rejects.toThrow(/gone no longer exists/)
  })

  it('names a file that changes while it is read', async () => {
    const world = new World({ model: 'bytes' })
    const model = join(world.ck, 'model')
    for (const change of [
      () => appendFileSync(model, 'more'),
      () => { writeFileSync(`${model}.new`, 'other'); renameSync(`${model}.new`, model) },
    ]) {
      const said = { name: 'net', type: 'model', step: 1, call: 0, path: model }
      const order = { parent: world.parent, said, rank: 0, at: Date.now() }
      await expect(storePart(order, new Known(), change)).rejects.toThrow(/model changed after it was logged/)
    }
  })

  it('follows links, but not in a circle, and takes bytes and references', async () => {
    const world = new World({ 'a/model': 'm' })
    symlinkSync('..', join(world.ck, 'a', 'up'))
    symlinkSync('a/model', join(world.ck, 'best'))
    expect(world.list(await world.store()).map(({ path }) => path)).toEqual(['a/model', 'best'])
    const { list } = await world.store()
    const bytes = { path: undefined, content: list }
    expect(world.list(await world.store(0, bytes))).toEqual([{ path: 'net', ...list }])
    const uri = 's3://b/k/model.pt?versionId=7'
    expect(world.list(await world.store(0, { path: undefined, uri, size: 3 })))
      .toEqual([{ path: 'model.pt', size: 3, sha256: null, uri }])
  })
})
