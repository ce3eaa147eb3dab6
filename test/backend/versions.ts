/** Runs that log versions of artifacts for a tracker. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { expect } from 'vitest'
import type { Place } from '../scenario/harness.ts'

export const NET_FILES = { 'a.pt': 'first', 'b b.pt': 'second', 'empty': '', 'part/ü.pt': 'third' }

export const NET = `await run.artifact('net', 'net', { step: 5, aliases: ['best'], metadata: { epoch: 3 } })
  .wait(200_000)`

/** Arguments of a run that executes `code`, and finds `files` in the directory `net`. */
export function logging(
  place: Place, flags: readonly string[], code: string, files: Record<string, string> = NET_FILES,
): string[] {
  for (const [name, text] of Object.entries(files)) {
    const path = join(place.root, 'net', name)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, text)
  }
  const library = resolve(import.meta.dirname, '../../dist/index.js')
  return [
    'run', '--exit-timeout', '240', ...flags, '--', process.execPath, '--input-type=module', '-e',
    `import { init } from '${library}'\nconst run = init()\n${code}`,
  ]
}

/** Runs the command, after which nothing is pending. */
export async function deliver(place: Place, args: string[]): Promise<void> {
  const done = await place.run(args)
  expect(done.code, done.stdout + done.stderr).toBe(0)
  const { state, versions, fault } = place.picture()!.backends[1]!
  expect({ state, versions }, fault)
    .toEqual({ state: 'ended', versions: { pending: 0, bytes: expect.any(Number) } })
}
