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

test('each runs directory keeps its two tokens, in private files outside it', () => {
  const { tokens } = stateOf()
  mkdirSync(join(home, 'runs'))
  symlinkSync(home, join(home, 'alias'))
  expect([stateOf().tokens, stateOf('alias/runs').tokens]).toEqual([tokens, tokens])
  for (const end of ['.read.token', '.write.token']) expect(statSync(fileOf(end)).mode & 0o777).toBe(0o600)
  expect(readdirSync(join(home, 'runs'))).toEqual([])
  const other = stateOf('other').tokens
  expect(new Set([tokens.read, tokens.write, other.read, other.write]).size).toBe(4)
})

test.each([
  ['others can read', (path: string) => chmodSync(path, 0o644)],
  ['is empty', (path: string) => writeFileSync(path, '')],
  ['was deleted', (path: string) => rmSync(path)],
])('a token file that %s is replaced', (_, damage) => {
  for (const kind of ['read', 'write'] as const) {
    const before = stateOf().tokens
    damage(fileOf(`.${kind}.token`))
    const { tokens } = stateOf()
    expect(tokens).toEqual({ ...before, [kind]: expect.stringMatching(/^[\w-]{43}$/) })
    expect(tokens[kind]).not.toBe(before[kind])
    expect(stateOf().tokens).toEqual(tokens)
    expect(statSync(fileOf(`.${kind}.token`)).mode & 0o777).toBe(0o600)
  }
})

test('a folder that others can write to is not used, and the reason is given', () => {
  const before = stateOf().tokens.write
  chmodSync(folder(), 0o777)
  const state = stateOf()
  expect(state.problem).toContain('chmod 700')
  expect(state.tokens.write).not.toBe(before)
  expect(state.layout()).toBeNull()
})

test.each([
  ['{"pinned":["a"]}', { pinned: ['a'] }],
  ['[]', {}],
  ['{', {}],
])('a layout that is stored for the directory as %s reads as %j', (text, layout) => {
  const state = stateOf()
  expect(state.layout()).toEqual({})
  writeFileSync(`${state.stem}.json`, text, { mode: 0o600 })
  expect(state.layout()).toEqual(layout)
})
