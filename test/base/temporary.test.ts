import { spawnSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { TEMPORARY_IDLE_MS } from '../../lib/base/limits.ts'
import { removeAbandoned, replaceFile, temporaryPath } from '../../lib/base/temporary.ts'

let dir = ''
beforeEach(() => { dir = mkdtempSync(join(tmpdir(), 'rz-temporary-')) })
afterEach(() => rmSync(dir, { recursive: true }))

test('a PID that looks dead proves nothing about a writer in another PID namespace', () => {
  const { pid } = spawnSync('true')
  const out = join(dir, 'out')
  const dead = temporaryPath(out).replace(`-${process.pid}-`, `-${pid}-`)
  const foreign = (random: string) => `${out}.${'0'.repeat(12)}-${pid}-${random.repeat(12)}.tmp`
  const [live, busy, idle, legacy] = [temporaryPath(out), foreign('a'), foreign('b'), `${out}.${pid}.tmp`]
  const old = new Date(Date.now() - TEMPORARY_IDLE_MS - 60_000)
  for (const path of [dead, live, busy, idle, legacy]) {
    mkdirSync(path)
    writeFileSync(join(path, 'shard'), '')
  }
  for (const path of [busy, idle, join(idle, 'shard')]) utimesSync(path, old, old)
  removeAbandoned(out)
  expect(new Set(readdirSync(dir))).toEqual(new Set([live, busy, legacy].map((path) => basename(path))))
})

test('a failed replacement leaves no temporary file', () => {
  mkdirSync(join(dir, 'taken'))
  expect(() => replaceFile(join(dir, 'taken'), 'text')).toThrow('EISDIR')
  expect(readdirSync(dir)).toEqual(['taken'])
})
