import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  linkSync, lstatSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Writable } from 'node:stream'
import { afterAll, describe, expect, test } from 'vitest'
import { fileSink, streamSink } from '../../lib/cli/io/sink.ts'
import { EXPORT_CHUNK_CHARS } from '../../lib/cli/limits.ts'
import { temporaryPath } from '../../lib/base/temporary.ts'

const place = mkdtempSync(join(tmpdir(), 'rz-sink-'))
afterAll(() => rmSync(place, { recursive: true }))
const LINE = 'ä line of text\n'

describe('a file', () => {
  test('appears only when it is complete', async () => {
    const sink = fileSink(join(place, 'out'))
    for (let n = 0; n < 10_000; n++) await sink.write(LINE)
    expect(readdirSync(place).filter((name) => name === 'out')).toEqual([])
    await sink.end()
    expect(readdirSync(place)).toEqual(['out'])
    expect(readFileSync(join(place, 'out'), 'utf8')).toBe(LINE.repeat(10_000))
  })
  test('that could not be finished leaves nothing', () => {
    const sink = fileSink(join(place, 'half'))
    void sink.write(LINE.repeat(EXPORT_CHUNK_CHARS))
    sink.discard()
    expect(readdirSync(place).filter((name) => name.startsWith('half'))).toEqual([])
  })
  test('in a directory that is not there is a usage error with its path', () => {
    const path = join(place, 'no', 'out')
    expect(() => fileSink(path)).toThrow(expect.objectContaining({ code: 'USAGE' }))
    expect(() => fileSink(path)).toThrow(path)
  })
})

describe('what is there already', () => {
  const write = async (path: string): Promise<void> => {
    const sink = fileSink(path)
    await sink.write(LINE)
    await sink.end()
  }
  const path = (name: string): string => join(place, name)

  test('as a link stays one, and the file that it names gets all', async () => {
    writeFileSync(path('real'), 'old'.repeat(100), { mode: 0o600 })
    symlinkSync('real', path('link'))
    symlinkSync('link', path('second'))
    symlinkSync('not-yet', path('dangling'))
    await write(path('second'))
    await write(path('dangling'))
    expect(['link', 'second', 'dangling'].map((name) => lstatSync(path(name)).isSymbolicLink()))
      .toEqual([true, true, true])
    expect(['real', 'not-yet'].map((name) => readFileSync(path(name), 'utf8'))).toEqual([LINE, LINE])
    expect(statSync(path('real')).mode & 0o777).toBe(0o600)
  })

  test('under a second name is the same under both', async () => {
    writeFileSync(path('one'), 'old'.repeat(100))
    linkSync(path('one'), path('two'))
    await write(path('one'))
    expect(readFileSync(path('two'), 'utf8')).toBe(LINE)
  })

  test('as a FIFO is written to', async () => {
    execFileSync('mkfifo', [path('fifo')])
    const reader = spawn('cat', [path('fifo')])
    const got = once(reader.stdout.setEncoding('utf8'), 'data')
    await write(path('fifo'))
    expect(await got).toEqual([LINE])
    expect(lstatSync(path('fifo')).isFIFO()).toBe(true)
  })

  test('as a device is written to, and a full one is an error with its name', async () => {
    await write('/dev/null')
    expect(lstatSync('/dev/null').isCharacterDevice()).toBe(true)
    await expect(write('/dev/full')).rejects.toMatchObject({
      code: 'OUTPUT', message: expect.stringMatching(/^could not finish writing \/dev\/full: ENOSPC/),
    })
  })

  test('of an export that was killed goes with the next one', async () => {
    const { pid } = spawnSync('true')
    const live = temporaryPath(path('left'))
    writeFileSync(live.replace(`-${process.pid}-`, `-${pid}-`), 'half')
    writeFileSync(live, 'of somebody who lives')
    await write(path('left'))
    expect(readdirSync(place).filter((name) => name.startsWith('left')).map(path))
      .toEqual([path('left'), live])
  })
})

test('a slow reader is waited for, and gets every character once', async () => {
  let taken = ''
  const slow = new Writable({
    highWaterMark: 1024,
    write(chunk, _encoding, done) {
      taken += chunk
      setImmediate(done)
    },
  })
  const sink = streamSink(slow)
  let waited = 0
  for (let n = 0; n < 20_000; n++) {
    const full = sink.write(LINE)
    if (full !== null) waited++
    await full
  }
  await sink.end()
  await new Promise((resolve) => slow.end(resolve))
  expect(waited).toBeGreaterThan(1)
  expect(taken).toBe(LINE.repeat(20_000))
})
