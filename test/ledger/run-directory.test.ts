import { chmodSync, mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { createRunDirectory } from '../../lib/ledger/run-directory.ts'
import { scratch } from '../journal/helpers.ts'

const SETGID = 0o2000

it.each([
  ['775', SETGID],
  ['770', SETGID],
  ['755', 0],
  ['1777', 0],
])("a new run directory passes its group on only in a team's directory (mode %s)", (mode, added) => {
  const parent = scratch()
  const [existing, created] = [join(parent, 'existing'), join(parent, 'created')]
  chmodSync(parent, mode)
  mkdirSync(existing)
  const usual = statSync(existing).mode
  for (const dir of [existing, created]) createRunDirectory(dir)
  expect([statSync(existing).mode, statSync(created).mode]).toEqual([usual, usual | added])
})
