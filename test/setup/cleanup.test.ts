import { spawnSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { expect, it } from 'vitest'
import { isRunning } from '../../lib/base/platform.ts'
import { scratch } from '../journal/helpers.ts'

const LEAKING = `
import { spawn } from 'node:child_process'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { usePrivateTmpdir } from ${JSON.stringify(new URL('cleanup.js', import.meta.url))}
usePrivateTmpdir()
const cleared = { HOME: mkdtempSync(tmpdir() + '/left-') }
const servers = [process.env, cleared].map((env) => spawn('/bin/sleep', ['600'], { env, stdio: 'ignore' }))
console.log(JSON.stringify(servers.map(({ pid }) => pid)))
throw new Error('as planned')`

it('removes the files and processes that a failed run leaves', async () => {
  const TMPDIR = scratch('disk')
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', LEAKING], { env: { TMPDIR } })
  const servers = JSON.parse(String(stdout)) as number[]
  await expect.poll(() => servers.map((pid) => isRunning(pid, 0))).toEqual([false, false])
  expect(readdirSync(TMPDIR)).toEqual([])
})
