/** What run.image, figure, audio and table make of what people pass: the same files in Node and in Python. */
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inflateSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { callsOf } from '../../lib/logger/calls.ts'
import { Recorder } from '../../lib/logger/recorder.ts'
import type { Run } from '../../lib/logger/types.ts'
import { FakeJournal } from './fake-journal.ts'

const SVG = '<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 9 9"><text y="9">µ</text></svg>'
const JPEG = Buffer.from('ffd8ffe000104a464946', 'hex')

describe('by itself', () => {
  let dir: string
  let journal: FakeJournal
  let recorder: Recorder
  let run: Pick<Run, 'image' | 'figure' | 'audio' | 'table'>
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'rz-showing-'))
    journal = new FakeJournal()
    recorder = new Recorder(journal, () => {})
    run = callsOf(recorder, dir)
  })
  afterEach(() => { rmSync(dir, { recursive: true }) })
  const bytesOf = (at: number): Buffer =>
    readFileSync(join(dir, '.assets', journal.payloads[at]!.body.sha256))

  it('pixels and a canvas become a picture that others can read', () => {
    const data = Uint8ClampedArray.from([255, 0, 0, 255, 0, 9, 0, 128])
    const image = { data, width: 2, height: 1 }
    run.image('a', image)
    run.image('a', { width: 2, height: 1, getContext: () => ({ getImageData: () => image }) })
    const png = bytesOf(0)
    expect(journal.payloads.map(({ body }) => [body.name, body.type, body.step])).toEqual(
      [['a.png', 'image', null], ['a.png', 'image', null]])
    expect(journal.payloads[1]!.body.sha256).toBe(journal.payloads[0]!.body.sha256)
    const at = png.indexOf('IDAT')
    const lines = inflateSync(png.subarray(at + 4, at + 4 + png.readUInt32BE(at - 4)))
    // The second pixel is what it has more than the first.
    expect([...lines]).toEqual([1, 255, 0, 0, 255, 1, 9, 0, 129])
  })

  it('scales 16-bit pixels by their bit depth, and warns once about NaN', () => {
    run.image('a', { data: Uint16Array.of(0, 2048, 4095), width: 3, height: 1 })
    run.image('a', { data: Uint8Array.of(0, 128, 255), width: 3, height: 1 })
    expect(bytesOf(0)).toEqual(bytesOf(1))
    for (let i = 0; i < 2; i++) run.image('b', { data: [NaN], width: 1, height: 1 })
    expect(recorder.refusals.takeLines()).toEqual([expect.stringContaining('NaN or infinite')])
  })

  it('links with data, and a name with its extension', () => {
    run.image('a.JPG', `data:image/jpeg;base64,${JPEG.toString('base64')}`)
    run.figure('b', `data:image/svg+xml,${encodeURIComponent(SVG)}`)
    expect(journal.payloads.map(({ body }) => body.name)).toEqual(['a.JPG', 'b.svg'])
    expect([bytesOf(0), bytesOf(1).toString()]).toEqual([JPEG, SVG])
  })

  it('samples of 16 bits stay as they are', () => {
    run.audio('a', Int16Array.of(-32_768, 7, 32_767), { rate: 100 })
    expect([...new Int16Array(Uint8Array.from(bytesOf(0).subarray(44)).buffer)]).toEqual([-32_768, 7, 32_767])
  })

  it.each([
    ['image', Promise.resolve(JPEG), /await it/],
    ['image', {}, /expected a path/], ['image', null, /expected a path/],
    ['image', { data: [1, 2, 3], width: 2, height: 2 }, /3 numbers for 2 × 2/],
    ['image', { data: ['1'], width: 1, height: 1 }, /^asset: image odd: expected a number, got string/],
    ['image', Buffer.from('pixels'), /format \(png, jpg/], ['image', '/no/such/file.png', /ENOENT/],
    ['figure', 7, /expected a path/],
    ['audio', [0.5, 'x'], /sample 1 is a string/], ['audio', 7, /an array of samples/],
    ['audio', Buffer.from('sound'), /format \(wav/],
    ['table', [1], /each row must/], ['table', 7, /iterable/],
    ['table', { a: [1], b: [1, 2] }, /same length/], ['table', 'scores.xlsx', /not a .csv/],
    ['table', [{ a: 1 }, [2]], /only some rows/],
  ] as const)('%s of %j is told once', (call, data, why) => {
    for (let i = 0; i < 3; i++) run[call]('odd', data as never)
    const said = recorder.refusals.takeLines()
    expect([journal.payloads.map(({ body }) => Object.keys(body)), said.length]).toEqual([[['unlogged']], 1])
    expect(said[0]).toMatch(why)
    expect(existsSync(join(dir, '.assets')) ? readdirSync(join(dir, '.assets')) : []).toEqual([])
  })
})
