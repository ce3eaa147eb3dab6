/** The default runs directory, `./rankzero/`, inside the git repository of a user. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Place } from './harness.ts'

let place: Place
let project: string
const git = (...args: string[]): string => execFileSync('git', args, { cwd: project, encoding: 'utf8' })

beforeEach(() => {
  place = new Place({ RANKZERO_DIR: undefined })
  project = join(place.root, 'project')
  mkdirSync(project)
  git('init', '-q')
})
afterEach(() => place.dispose())

it('does not appear in git status', async () => {
  const { stderr } = await place.run(['run', '--', 'true'], {}, project)
  expect(stderr).toContain(join(project, 'rankzero'))
  expect(git('status', '--porcelain')).toBe('')
})

it('never hides files of the user', async () => {
  mkdirSync(join(project, 'rankzero'))
  writeFileSync(join(project, 'rankzero', 'notes.txt'), 'mine')
  await place.run(['run', '--', 'true'], {}, project)
  expect(git('status', '--porcelain', '--untracked-files=all')).toContain('rankzero/notes.txt')
})
