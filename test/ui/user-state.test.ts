import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { LAYOUT_BYTES_MAX } from '../../lib/ui/limits.ts'
import { UserState } from '../../lib/ui/server/user-state.ts'

let home: string
const stateOf = (dir = 'runs'): UserState => new UserState(join(home, dir), home)
const folder = (): string => join(home, '.rankzero', 'dashboard')
const fileOf = (end: string): string =>
  join(
    folder(),
    readdirSync(folder()).find((name) => name.endsWith(end))!,
  )

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'rz-user-state-'))
})
afterEach(() => rmSync(home, { recursive: true }))

test('each runs directory keeps one token, in a private file outside it', () => {
  const { token } = stateOf()
  mkdirSync(join(home, 'runs'))
  symlinkSync(home, join(home, 'alias'))
  expect([stateOf().token, stateOf('alias/runs').token]).toEqual([token, token])
  expect(statSync(fileOf('.token')).mode & 0o777).toBe(0o600)
  expect(readdirSync(join(home, 'runs'))).toEqual([])
  expect(stateOf('other').token).not.toBe(token)
})

test.each([
  ['others can read', (path: string) => chmodSync(path, 0o644)],
  ['is empty', (path: string) => writeFileSync(path, '')],
  ['was deleted', (path: string) => rmSync(path)],
])('a token file that %s is replaced', (_, damage) => {
  const before = stateOf().token
  damage(fileOf('.token'))
  const { token } = stateOf()
  expect(token).toMatch(/^[\w-]{43}$/)
  expect(token).not.toBe(before)
  expect(stateOf().token).toBe(token)
  expect(statSync(fileOf('.token')).mode & 0o777).toBe(0o600)
})

test('a folder that others can write to is not used, and the reason is given', () => {
  const before = stateOf().token
  chmodSync(folder(), 0o777)
  const state = stateOf()
  expect(state.problem).toContain('chmod 700')
  expect(state.token).not.toBe(before)
  expect(state.layout()).toBeNull()
})

test('two servers change single keys of one layout, and invalid changes leave it alone', () => {
  const [one, other] = [stateOf(), stateOf()]
  expect([one.changeLayout('{"pinned":["a"]}'), other.changeLayout('{"sidebar":false}')]).toEqual([
    null,
    null,
  ])
  for (const body of ['[]', 'null', '{']) expect(one.changeLayout(body)).toContain('not a JSON object')
  expect(one.changeLayout(JSON.stringify({ big: 'x'.repeat(LAYOUT_BYTES_MAX) }))).toContain('exceeds')
  expect(one.layout()).toEqual({ pinned: ['a'], sidebar: false })
})
