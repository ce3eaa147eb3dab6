/** A journal on a full file system. Needs root. */
import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { listJournals, openReader } from '../../lib/journal/index.ts'
import { SEGMENT_RETRY_MS } from '../../lib/journal/limits.ts'
import { Kind } from '../../lib/record/index.ts'
import { Collector, journalIn, log, originIn, readAll, scratch } from './helpers.ts'

const CLIENT = resolve(import.meta.dirname, '../../lib/python')
const WEIGHTED = `
import os, sys
from rankzero._journal.writer import Journal
from rankzero._journal.layouts import Layout
from rankzero._journal.files import JournalOptions, find_place
origin = {"instance": "ab" * 16, "meeting": "0" * 32, "run": None, "role": "worker", "rank": 0, "node": "n",
          "worldSize": 1, "localRank": 0, "bootId": "", "pidns": 0, "pid": os.getpid(), "procStart": 0,
          "startedAt": 1, "dir": sys.argv[1], "cli": ""}
journal = Journal(find_place(JournalOptions(origin, os.environ, 1 << 28, 1)))
layouts = [Layout(0, ["x"]), Layout(1, ["y", "z"])]
for layout in layouts:
    journal.define(layout)
for step in range(int(sys.argv[2])):
    layout, value = layouts[0], [float(step)]
    assert journal.put_slowly(layout, step, step, value) if step % 2 else journal.put(layout, step, value)
journal.close()
`

describe('a full file system', () => {
  test('in mid-run costs only what is counted; space that comes back is used', () => {
    const small = scratch()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256k', 'rz', small])
    const home = process.env['HOME']
    process.env['HOME'] = '/proc/nobody'
    try {
      // Header and segments on the small disk, and no other place to go.
      const writer = journalIn('/proc/nowhere', { origin: originIn(small) })
      writer.define(0, ['x'], 0)
      for (let step = 0; step < 20_000; step++) log(writer, 0, step, [step])
      expect(writer.lost).toBeGreaterThan(0)
      const reader = openReader(writer.path)
      const sink = new Collector()
      readAll(reader, sink)
      expect(sink.points + writer.lost).toBe(20_000)
      expect(sink.logged.map((r) => r.step)).toEqual(sink.logged.map((_, i) => i))
      expect(reader.hole()).toBeNull()
      writer.close()
    } finally {
      process.env['HOME'] = home
      execFileSync('umount', ['-l', small])
    }
  })

  test('is tried again after a second, also when the clock was set back by an hour', async () => {
    const small = scratch()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256k', 'rz', small])
    const home = process.env['HOME']
    process.env['HOME'] = '/proc/nobody'
    try {
      const writer = journalIn('/proc/nowhere', { origin: originIn(small) })
      writer.define(0, ['x'], 0)
      let step = 0
      while (writer.lost === 0) log(writer, 0, step++, [step])
      const back = Date.now() - 3_600_000
      vi.spyOn(Date, 'now').mockImplementation(() => back)
      execFileSync('mount', ['-o', 'remount,size=8m', small])
      await new Promise((done) => {
        setTimeout(done, SEGMENT_RETRY_MS + 100)
      })
      const { lost } = writer
      log(writer, 0, step, [step])
      expect(writer.lost).toBe(lost)
      writer.close()
    } finally {
      vi.restoreAllMocks()
      process.env['HOME'] = home
      execFileSync('umount', ['-l', small])
    }
  })

  test('the next directory takes the segments', () => {
    const small = scratch()
    const home = process.env['HOME']
    process.env['HOME'] = scratch()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256k', 'rz', small])
    try {
      const writer = journalIn('/proc/nowhere', { origin: originIn(small) })
      writer.define(0, ['x'], 0)
      for (let step = 0; step < 20_000; step++) expect(log(writer, 0, step, [step])).toBe(true)
      const reader = openReader(writer.path)
      const sink = new Collector()
      readAll(reader, sink)
      expect(sink.logged.map((r) => r.step)).toEqual(Array.from({ length: 20_000 }, (_, i) => i))
      expect(sink.taken.filter((r) => r.kind === Kind.layout).length).toBe(2)
      writer.close()
    } finally {
      process.env['HOME'] = home
      execFileSync('umount', ['-l', small])
    }
  })

  test.each(['Node', 'Python'])('weighted records that it refuses land whole elsewhere: %s', (language) => {
    const small = scratch()
    const home = process.env['HOME']
    process.env['HOME'] = scratch()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=256k', 'rz', small])
    try {
      // Each weight is its step; only every other record has one.
      const steps = 10_000
      if (language === 'Node') {
        const writer = journalIn('/proc/nowhere', { origin: originIn(small) })
        for (const [id, names] of [['x'], ['y', 'z']].entries()) writer.define(id, names, 0)
        for (let step = 0; step < steps; step++) {
          expect(log(writer, 0, step, [step], step % 2 === 1 ? step : NaN)).toBe(true)
        }
        writer.close()
      } else {
        execFileSync('/usr/bin/python3', ['-c', WEIGHTED, small, String(steps)], {
          env: { ...process.env, PYTHONPATH: CLIENT, RANKZERO_SHM_DIR: '/proc/nowhere' },
        })
      }
      const reader = openReader(listJournals(join(small, '.pending'))[0]!)
      const sink = new Collector()
      readAll(reader, sink)
      reader.close()
      expect(sink.taken.map(({ seq }) => seq)).toEqual(sink.taken.map((_, i) => i + 1))
      const seen = sink.logged.map(({ step, weight, values }) => [step, weight, ...values!])
      expect(seen).toEqual(Array.from({ length: steps }, (_, i) => [i, i % 2 === 1 ? i : NaN, i]))
      // The definitions were repeated for the second directory.
      expect(sink.taken.filter(({ kind }) => kind === Kind.layout)).toHaveLength(4)
    } finally {
      process.env['HOME'] = home
      execFileSync('umount', ['-l', small])
    }
  })

  test('a shared memory that is too small gets neither ring nor segments', () => {
    const small = scratch()
    const dir = scratch()
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=32m', 'rz', small])
    try {
      const writer = journalIn(small, { origin: originIn(dir), localWorldSize: 8 })
      expect(writer.path.startsWith(`${dir}/.pending/`)).toBe(true)
      expect(writer.mapped).toBe(false)
      log(writer, 0, 0, [1])
      expect(readdirSync(small)).toEqual([])
      writer.close()
    } finally {
      execFileSync('umount', ['-l', small])
    }
  })
})
