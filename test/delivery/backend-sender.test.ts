/** The way to one backend when what it reads from fails now and then. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import type { Backend, StreamRow, Writer } from '../../lib/backend/index.ts'
import { jsonlBackend } from '../../lib/backend/jsonl.ts'
import * as clock from '../../lib/base/clock.ts'
import { sleep } from '../../lib/base/clock.ts'
import { BackendSender } from '../../lib/delivery/backend-sender.ts'
import { newState } from '../../lib/query/reading.ts'
import { applyNote } from '../../lib/state/accounting/delivered.ts'
import { State } from '../../lib/state/index.ts'
import { decodeBatch } from '../../lib/wire/index.ts'

let dir: string
beforeEach(() => { dir = mkdtempSync(join(tmpdir(), 'rz-sender-')) })
afterEach(() => { rmSync(dir, { recursive: true }) })

const rowOf = (n: number): StreamRow => ({
  n, at: n, time: n, of: [0], amends: false, has: () => false, nth: n, sinceMs: n, isBehind: false,
  row: {
    metric: 'a', step: n, value: n, count: 1, expected: 1, min: n, max: n, std: 0, nan: 0, inf: 0,
    minRank: 0, maxRank: 0,
  } as StreamRow['row'],
})

/** Until all is delivered, and the end is told. `failsAt`: rows whose reading fails, each once. */
async function deliver(
  total: number, failsAt: readonly number[],
): Promise<{ steps: number[]; said: string[] }> {
  const failing = new Set(failsAt)
  const said: string[] = []
  const state = new State({
    sealAfterMs: 1e9, joinTimeoutMs: 1e9, openRowsBytesMax: 1e9, decode: decodeBatch, amends: true,
  })
  function* read(from: number): Generator<StreamRow | 'idle', never> {
    for (let n = from; ; n++) {
      if (failing.delete(n)) throw new Error(`row ${n} cannot be read`)
      if (n > total) for (;;) yield 'idle'
      yield rowOf(n)
    }
  }
  const file = join(dir, 'rows.jsonl')
  const backend: Backend = jsonlBackend(file)
  const sender = new BackendSender<StreamRow>({
    backend: 'jsonl', name: 'jsonl', isOfRows: true, writer: backend.rows as Writer<StreamRow>, read,
    about: ({ n, at, of }) => ({ n, at, points: of.length, isSkipped: false, figures: null }),
  }, {
    state, closing: false, writeStatus: () => {}, report: (line) => { said.push(line) },
    commit(note, done) {
      applyNote(state.standing('jsonl'), note)
      setImmediate(done)
    },
  })
  for (; !sender.outbox.done; await sleep(5)) sender.finish('finished')
  sender.close()
  const steps = readFileSync(file, 'utf8').trimEnd().split('\n')
    .map((line) => (JSON.parse(line) as { step: number }).step)
  return { steps, said }
}

const all = (total: number): number[] => Array.from({ length: total }, (_, i) => i + 1)

describe('a reader of the ledger', () => {
  it.each([[[1]], [[7]], [[1, 2, 3]], [[11]], [[4, 11]]])(
    'that fails at %j is made anew: every row comes, once and in order', async (failsAt) => {
      const { steps, said } = await deliver(10, failsAt)
      expect(steps).toEqual(all(10))
      expect(said).toEqual(failsAt.map((n) => `backend jsonl is not receiving data: row ${n} cannot be read`))
    })
})

it('gives up an upload only when no bytes have gone out for the time that a send may take', async () => {
  let [now, bytes] = [0, 0]
  const time = vi.spyOn(clock, 'monotonicMs').mockImplementation(() => now)
  const state = newState()
  const calls: AbortSignal[] = []
  const rows = jsonlBackend(join(dir, 'rows.jsonl')).rows!
  const sender = new BackendSender<StreamRow>({
    backend: 'slow', name: 'slow', isOfRows: false,
    writer: {
      ...rows, can: { ...rows.can, ageMs: 0, sendMs: 1000 }, progress: () => ({ bytes, aside: 0 }),
      // The retry after the timeout would open the file while its folder is being removed.
      open: () => Promise.resolve({ is: 'done', cursor: null }),
      write: (_, signal) => new Promise(() => calls.push(signal)),
    },
    * read() {
      yield rowOf(1)
      for (;;) yield 'idle'
    },
    about: ({ n, at }) => ({ n, at, points: 0, isSkipped: false, figures: null }),
  }, {
    state, closing: true, writeStatus: () => {}, report: () => {},
    commit(note, done) {
      applyNote(state.standing('slow'), note)
      setImmediate(done)
    },
  })
  for (; calls.length === 0; await sleep(5)) sender.tick()
  for (; now < 5000; now += 500, bytes++) sender.tick()
  expect(calls[0]!.aborted).toBe(false)
  for (; now < 7000; now += 500) sender.tick()
  expect(calls[0]!.aborted).toBe(true)
  sender.close()
  time.mockRestore()
})

it('a flush covers what was stored while the reader was paused', async () => {
  let [now, stored] = [0, 2]
  // Each row uses up a slice.
  const time = vi.spyOn(clock, 'monotonicMs').mockImplementation(() => now)
  const state = newState()
  const rows = jsonlBackend(join(dir, 'rows.jsonl')).rows as Writer<StreamRow>
  const sender = new BackendSender<StreamRow>({
    backend: 'jsonl', name: 'jsonl', isOfRows: true, writer: rows,
    * read() {
      for (let n = 1; ; yield 'idle') {
        for (const last = stored; n <= last; now += 10) yield rowOf(n++)
      }
    },
    about: ({ n, at }) => ({ n, at, points: 1, isSkipped: false, figures: null }),
  }, {
    state, closing: false, writeStatus: () => {}, report: () => {},
    commit(note, done) {
      applyNote(state.standing('jsonl'), note)
      setImmediate(done)
    },
  })
  for (const isOpen = sender.flush(); !isOpen(); await sleep(5)) sender.tick()
  stored = 5
  sender.tick()
  stored = 6
  for (const isFlushed = sender.flush(); !isFlushed(); await sleep(5)) sender.tick()
  const { settled } = state.standing('jsonl')
  // The end closes the file.
  for (; !sender.outbox.done; await sleep(5)) sender.finish('finished')
  sender.close()
  time.mockRestore()
  expect(settled).toBe(6)
})
