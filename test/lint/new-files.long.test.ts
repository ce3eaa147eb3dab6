import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { newFiles } from './new-files.js'

let place: string
let origin: string
let base: string

const git = (root: string, ...args: string[]): string => execFileSync('git', [
  '-c', 'user.name=a', '-c', 'user.email=a@example.org', '-c', 'protocol.file.allow=always', ...args,
], { cwd: root, encoding: 'utf8' }).trim()

function commit(files: Record<string, string>): string {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(origin, name), text)
  git(origin, 'add', '--all')
  git(origin, 'commit', '--quiet', '--message', 'a step')
  return git(origin, 'rev-parse', 'HEAD')
}

const lines = (name: string, count = 20): string =>
  Array.from({ length: count }, (_, at) => `${name} ${at}\n`).join('')

/** A file of the first commit, the base; two of the second; one of the third. */
beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'rz-new-files-'))
  origin = join(place, 'origin')
  mkdirSync(origin)
  git(origin, 'init', '--quiet', '--initial-branch=main')
  commit({ 'first.ts': lines('first') })
  base = commit({ 'old.ts': lines('old'), 'older.ts': lines('older') })
  commit({ 'second.ts': lines('second'), 'old.ts': lines('old', 21) })
  commit({ 'third.ts': lines('third') })
})
afterEach(() => { rmSync(place, { recursive: true }) })

function clone(...options: string[]): string {
  const root = join(place, 'clone')
  git(place, 'clone', '--quiet', ...options, `file://${origin}`, root)
  return root
}

test('new is what was added since, committed or not', () => {
  writeFileSync(join(origin, 'fourth.ts'), '')
  expect(newFiles(origin, base).files).toEqual(['fourth.ts', 'second.ts', 'third.ts'])
})

test('what git ignores and what was removed again is not', () => {
  writeFileSync(join(origin, '.git/info/exclude'), 'fourth.ts\n')
  writeFileSync(join(origin, 'fourth.ts'), '')
  rmSync(join(origin, 'third.ts'))
  expect(newFiles(origin, base).files).toEqual(['second.ts'])
})

test('a file that is moved with small edits stays old, before and after the commit of it', () => {
  mkdirSync(join(origin, 'room'))
  renameSync(join(origin, 'old.ts'), join(origin, 'room/moved.ts'))
  writeFileSync(join(origin, 'room/moved.ts'), `import 'elsewhere'\n${lines('old', 21)}`)
  const index = git(origin, 'ls-files', '--stage')
  expect(newFiles(origin, base).files).toEqual(['second.ts', 'third.ts'])
  expect(git(origin, 'ls-files', '--stage')).toBe(index)
  commit({})
  expect(newFiles(origin, base).files).toEqual(['second.ts', 'third.ts'])
})

test('a clone with little history fetches the one commit that it lacks', () => {
  const root = clone('--depth=1')
  expect(newFiles(root, base)).toEqual({
    files: ['second.ts', 'third.ts'], from: `since commit ${base.slice(0, 7)}, fetched from origin`,
  })
  expect(git(root, 'rev-list', '--count', 'HEAD')).toBe('1')
})

test('where that cannot be had, the oldest commit there is has to do, and it says so', () => {
  const root = clone('--depth=2')
  git(root, 'remote', 'remove', 'origin')
  const { files, from } = newFiles(root, base)
  expect(files).toEqual(['third.ts'])
  expect(from).toMatch(/^since \w{7}, the oldest commit here: .*`git fetch --unshallow`/)
})

test('an export tells that it has no git', () => {
  const root = join(place, 'export')
  cpSync(origin, root, { recursive: true, filter: (path) => !path.endsWith('/.git') })
  expect(newFiles(root, base)).toEqual({ files: [], from: expect.stringMatching(/^unknown: .*git/) })
  // Also inside the checkout of another project.
  git(place, 'init', '--quiet')
  expect(newFiles(root, base)).toEqual({ files: [], from: 'unknown: this folder is no git checkout' })
})

test('a file that was moved, and rewritten later, is not new', () => {
  renameSync(join(origin, 'older.ts'), join(origin, 'moved.ts'))
  commit({})
  commit({ 'moved.ts': lines('rewritten') })
  expect(newFiles(origin, base).files).toEqual(['second.ts', 'third.ts'])
})
