/** systemd deletes a user's files in shared memory at the last logout, while a journal's owner works on. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { createInterface, type Interface } from 'node:readline'
import * as fc from 'fast-check'
import { describe, expect, onTestFinished, test } from 'vitest'
import { listJournals, newInstanceId, openReader } from '../../lib/journal/index.ts'
import type { JournalWriter } from '../../lib/journal/types.ts'
import { Collector, journalIn, log, originIn, readAll, readOverHoles, scratch } from './helpers.ts'

const upTo = (n: number): number[] => Array.from({ length: n }, (_, i) => i)
const steps = (sink: Collector): number[] => sink.logged.map(({ step }) => step!)

/** Steps from `from` on, as many as asked; each has a value that follows from it. */
function logSteps(writer: JournalWriter, from: number, count: number): void {
  for (let step = from; step < from + count; step++) expect(log(writer, 0, step, [step])).toBe(true)
}

describe.each([
  { form: 'a ring', ringBytes: 1 << 16 },
  { form: 'a full ring and segments', ringBytes: 4096 },
  { form: 'segments', ringBytes: 0 },
])('with $form', ({ form, ringBytes }) => {
  test('the owner makes deleted files anew, twice; nothing is lost, whoever reads them', () => {
    const dir = join(scratch(), 'shm')
    const writer = journalIn(dir, { ringBytes })
    const reader = openReader(writer.path)
    const sink = new Collector()
    writer.define(0, ['x'], 0)
    let step = 0
    for (let life = 0; life < 2; life++) {
      logSteps(writer, step, 150)
      readAll(reader, sink)
      reader.ack(reader.next - 20)
      logSteps(writer, step + 150, 50)
      rmSync(dir, { recursive: true })
      // It is not taken for dead, and what is missing not for lost.
      expect([reader.ownerAlive(), reader.hole()]).toEqual([true, null])
      logSteps(writer, step + 200, 100)
      writer.tick(1)
      step += 300
      expect(existsSync(writer.path)).toBe(true)
      expect(reader.ownerAlive()).toBe(true)
      expect(writer.acked()).toBe(reader.counters().acked)

      // For an agent that comes only now, segments that were full already are gone.
      if (form !== 'a full ring and segments') {
        const later = openReader(listJournals(dir)[0]!)
        const rest = new Collector()
        readAll(later, rest)
        expect(rest.taken.map(({ seq }) => seq - later.first())).toEqual(upTo(rest.taken.length))
        expect(steps(rest).at(-1)).toBe(step - 1)
        later.close()
      }
      readAll(reader, sink)
      expect(steps(sink)).toEqual(upTo(step))
      expect(reader.hole()).toBeNull()
    }
    // It goes on as ever: laps, trims, back into the ring.
    for (let round = 0; round < 20; round++, step += 40) {
      logSteps(writer, step, 40)
      readAll(reader, sink)
      reader.trim(reader.next - 1)
    }
    expect(steps(sink)).toEqual(upTo(step))
    writer.close()
    expect(reader.ownerAlive()).toBe(false)
    expect(reader.counters()).toMatchObject({ logged: step, lost: 0, seq: writer.seq() })
    reader.remove()
    reader.close()
    expect(readdirSync(dir)).toEqual([])
  })

  test('the owner goes elsewhere when the directory cannot be made again', () => {
    const place = scratch()
    const dir = join(place, 'shm')
    const writer = journalIn(dir, { ringBytes, origin: originIn(place) })
    const reader = openReader(writer.path)
    writer.define(0, ['x'], 0)
    logSteps(writer, 0, 200)
    rmSync(dir, { recursive: true })
    writeFileSync(dir, 'a file in its place')
    logSteps(writer, 200, 100)
    writer.tick(1)
    expect(dirname(writer.path)).toBe(join(place, '.pending'))
    expect(reader.ownerAlive()).toBe(true)
    expect(reader.path).toBe(writer.path)
    logSteps(writer, 300, 1000)
    const sink = new Collector()
    readAll(reader, sink)
    expect(steps(sink)).toEqual(upTo(1300))
    writer.close()
    const again = openReader(writer.path)
    const all = new Collector()
    expect([readOverHoles(again, all), steps(all)]).toEqual([[], upTo(1300)])
    again.remove()
    again.close()
    reader.close()
    expect(readdirSync(join(place, '.pending'))).toEqual([])
  })

  test('an owner that dies before its next look leaves all that its reader had open', () => {
    const dir = join(scratch(), 'shm')
    const writer = journalIn(dir, { ringBytes })
    const reader = openReader(writer.path)
    writer.define(0, ['x'], 0)
    logSteps(writer, 0, 60)
    const sink = new Collector()
    reader.read(sink, 1)
    rmSync(dir, { recursive: true })
    logSteps(writer, 60, 10)
    writer.close()
    expect(reader.ownerAlive()).toBe(false)
    expect(readOverHoles(reader, sink)).toEqual([])
    expect(steps(sink)).toEqual(upTo(70))
    reader.remove()
    reader.close()
  })
})

type Act =
  | { do: 'log'; n: number }
  | { do: 'read'; bytes: number }
  | { do: 'ack' | 'tick' | 'delete' | 'look' }
const act: fc.Arbitrary<Act> = fc.oneof(
  { weight: 4, arbitrary: fc.record({ do: fc.constant('log' as const), n: fc.nat(900) }) },
  { weight: 3, arbitrary: fc.record({ do: fc.constant('read' as const), bytes: fc.nat(40_000) }) },
  { weight: 4, arbitrary: fc.record({ do: fc.constantFrom('ack', 'tick', 'delete', 'look') }) },
)

test.each([4096, 16_384, 0])('deleted at any time, a ring of %i: all is there or counted',
  async (ringBytes) => {
  await fc.assert(fc.property(fc.array(act, { maxLength: 40 }), (acts) => {
    const dir = join(scratch(), 'shm')
    // Segments of 16 KiB, so that closed ones are deleted too: they are lost.
    const writer = journalIn(dir, { ringBytes, overflowCap: 1 << 16 })
    const reader = openReader(writer.path)
    const sink = new Collector()
    let gone = 0
    const read = (): void => {
      for (const hole of readOverHoles(reader, sink)) gone += hole.points
    }
    writer.define(0, ['x'], 0)
    let step = 0
    for (const one of acts) {
      if (one.do === 'log') for (const to = step + one.n; step < to; step++) log(writer, 0, step, [step])
      else if (one.do === 'read') reader.read(sink, one.bytes)
      else if (one.do === 'ack') reader.ack(reader.next - 1)
      else if (one.do === 'tick') writer.tick(0)
      else if (one.do === 'delete') rmSync(dir, { recursive: true, force: true })
      else reader.ownerAlive()
    }
    writer.tick(0)
    writer.close()
    expect(reader.ownerAlive()).toBe(false)
    read()
    expect(sink.points + gone + writer.lost).toBe(step)
    expect(sink.logged.every(({ step, values }) => values![0] === step)).toBe(true)
    expect(sink.taken.every(({ seq }, i) => i === 0 || seq > sink.taken[i - 1]!.seq)).toBe(true)
    expect(reader.counters()).toMatchObject({ logged: step, lost: writer.lost })
    reader.close()
  }), { numRuns: Number(process.env['RANKZERO_TEST_ROUNDS'] ?? 3) * 30 })
})

test('a missing lock file proves no death', async () => {
  const dir = scratch()
  const writer = journalIn(dir)
  rmSync(join(dir, basename(writer.path).replace('.jnl', '.lock')), { force: true })
  const script = `
    import { openReader } from ${JSON.stringify(new URL('../../dist/journal/index.js', import.meta.url).href)}
    console.log(openReader(${JSON.stringify(writer.path)}).ownerAlive())`
  const stdio = ['ignore', 'pipe', 'inherit'] as const
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], { stdio: [...stdio] })
  const [said] = await once(child.stdout!, 'data')
  expect(String(said).trim()).toBe('true')
  writer.close()
})

describe('an owner in Python', () => {
  const file = (name: string): string => join(import.meta.dirname, name)

  interface Facts { path: string; seq: number; logged: number; mapped: boolean }

  interface Owner { do(command: object): Promise<Facts> }

  async function start(dir: string, env: NodeJS.ProcessEnv): Promise<Owner> {
    const given = JSON.stringify({ instance: newInstanceId(), dir, ring: 1 << 17 })
    const child = spawn('/usr/bin/python3', [file('../python/owner.py'), given], {
      env: { ...process.env, PYTHONPATH: file('../../lib/python'), ...env },
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    const lines: Interface = createInterface({ input: child.stdout! })
    await once(lines, 'line')
    return {
      async do(command) {
        child.stdin!.write(`${JSON.stringify(command)}\n`)
        const [line] = await once(lines, 'line') as [string]
        return JSON.parse(line)
      },
    }
  }

  test.each([['a ring', true], ['segments', false]] as const)(
    'on %s makes deleted files anew, goes elsewhere if it must, and loses nothing', async (_, mapped) => {
      const place = scratch()
      // Only what is below /dev/shm is mapped there without being asked.
      const shm = mapped ? join(place, 'shm') : '/proc/nowhere'
      const home = mapped ? shm : join(place, '.pending')
      const owner = await start(place, { RANKZERO_SHM_DIR: shm })
      const facts = await owner.do({ do: 'log', from: 0, to: 60 })
      expect(facts.mapped).toBe(mapped)
      const reader = openReader(facts.path)
      const sink = new Collector()
      let from = 60
      for (const blocked of mapped ? [false, false, true] : [false, false]) {
        readAll(reader, sink)
        reader.ack(reader.next - 5)
        await owner.do({ do: 'log', from, to: from + 70 })
        rmSync(home, { recursive: true })
        if (blocked) writeFileSync(home, 'a file in its place')
        expect(reader.ownerAlive()).toBe(true)
        await owner.do({ do: 'log', from: from + 70, to: from + 90 })
        const { path } = await owner.do({ do: 'tick' })
        expect([existsSync(path), dirname(path) === home]).toEqual([true, !blocked])
        await owner.do({ do: 'log', from: from + 90, to: from += 400 })
        expect(reader.ownerAlive()).toBe(true)
        const later = openReader(path)
        const rest = new Collector()
        expect(readOverHoles(later, rest)).toEqual([])
        expect(steps(rest).at(-1)).toBe(from - 1)
        later.close()
      }
      const { seq, logged } = await owner.do({ do: 'close' })
      expect(reader.ownerAlive()).toBe(false)
      expect(readOverHoles(reader, sink)).toEqual([])
      expect(steps(sink)).toEqual(upTo(from))
      expect(reader.counters()).toMatchObject({ seq, logged, lost: 0 })
      reader.remove()
      reader.close()
    })
})
