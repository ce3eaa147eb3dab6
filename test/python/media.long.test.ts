/** Tables, images and histograms of real NumPy, PyTorch, pandas and polars values. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { read } from '../../lib/read.ts'
import { Place } from '../scenario/harness.ts'
import { envOf, python, VENV_PYTHON } from './kit.ts'

it('keeps values, or refuses them', () => {
  const checks = readFileSync(join(import.meta.dirname, 'media_checks.py'), 'utf8')
  expect(() => python(checks, '', VENV_PYTHON)).not.toThrow()
})

it('audio and tables have the same bytes as in earlier releases', () => {
  // As printed by 06640289, which converted one value at a time.
  const digests = {
    float16: '456bd30af5ef', float32: '0aeb34ac3f94', float64: '65c415941a11', int8: 'd0f7a04d07c4',
    uint8: 'c35b3fc6207b', int16: '139d30174dc8', uint16: 'a565614f922d', int32: '279c02446dee',
    pandas_frames: '939f4c0d6e98', polars_frames: 'e4d0e2525522', plain_tables: 'dcd1cbd8da4e',
  }
  const code = readFileSync(join(import.meta.dirname, 'media_digests.py'), 'utf8')
  expect(JSON.parse(python(code, '', VENV_PYTHON))).toEqual(digests)
})

it('never stores a part of a DTensor as the whole, and reads precomputed histograms', async () => {
  const place = new Place()
  onTestFinished(() => { place.dispose() })
  const command = ['run', '--nproc', '2', '--', VENV_PYTHON, join(import.meta.dirname, 'dtensor_media.py')]
  const done = await place.run(command, { ...envOf(place), GLOO_SOCKET_IFNAME: 'lo', OMP_NUM_THREADS: '1' })
  expect(done.code, done.stderr).toBe(0)

  const assets = place.status().assets!.newest
  expect(assets.map(({ name }) => name).toSorted()).toEqual([
    'image_plain.png', 'image_replicated.png', 'image_transposed.png', 'table_plain.csv',
    'table_replicated.csv',
  ])
  expect(new Set(assets.map(({ sha256 }) => sha256)).size).toBe(2)
  for (const name of ['image_sharded', 'image_partial', 'table_sharded', 'cell', 'wandb', 'writer']) {
    expect(done.stderr).toMatch(new RegExp(`${name}: .*DTensor.*full_tensor`))
  }
  expect(done.stderr).toMatch(/only this rank's shard is counted/)
  expect(done.stderr).toMatch(/'partial': it is a partial DTensor/)

  const histograms: Record<string, number[]> = {}
  for (const { name, counts, min, max, sum } of read('latest', { dir: place.dir }).histograms()) {
    histograms[name] = [counts.reduce((total, count) => total + count), min!, max!, sum]
  }
  expect(histograms).toEqual({ sharded: [64, 0, 63, 2016], raw: [5, -1, 2, 1.5], np: [64, 0, 63, 2016] })
})
