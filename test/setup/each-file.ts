/** Runs before every test file. */
import { rmSync } from 'node:fs'
import { afterEach } from 'vitest'
import { scratchDirectories } from './scratch.ts'

afterEach(() => {
  for (const path of scratchDirectories.splice(0)) rmSync(path, { recursive: true, force: true })
})
