import { cpSync, existsSync, mkdtempSync, rmSync, symlinkSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { buildFor } from './built.js'

const ROOT = resolve(import.meta.dirname, '../..')
const PURE = resolve(ROOT, 'test/record/lines.test.ts')
/** Their processes are started by the harness, and by a script that the test names. */
const STARTING = ['scenario/deaths.long.test.ts', 'logger/process.long.test.ts']
  .map((name) => join(ROOT, 'test', name))

let root: string

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'rz-built-'))
  for (const name of ['lib', 'package.json']) cpSync(join(ROOT, name), join(root, name), { recursive: true })
  symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'))
})
afterEach(() => { rmSync(root, { recursive: true }) })

test('who starts nothing of dist/ waits for no build', async () => {
  expect(await buildFor([PURE], root)).toBe(false)
  expect(existsSync(join(root, 'dist'))).toBe(false)
})

test('who does gets what lib/ is now, once', async () => {
  for (const file of STARTING) {
    expect(await buildFor([PURE, file], root)).toBe(true)
    expect(existsSync(join(root, 'dist/cli/main.js'))).toBe(true)
    expect(await buildFor([file], root)).toBe(false)
    utimesSync(join(root, 'dist/index.js'), 0, 0)
  }
})
