/**
 * The README's TypeScript in a new project. It installs the tarball without a lock file, so it gets the
 * newest dependencies that their ranges allow.
 */
import { dirname } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { blocksOf, commandsOf, expectShown, FILE_NAME } from '../pages.ts'
import { script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { ok, tarball } from './npm.ts'

const blocks = blocksOf('README.md')
const commands = blocks
  .flatMap(({ text }) => commandsOf(text))
  .filter(({ command }) => command.includes('.mts'))

it("the README's TypeScript runs from the tarball", async () => {
  // npm tells its scripts where the checkout is, and which Node runs them.
  const ofNpm = Object.keys(process.env).filter((name) => /^(npm_(?!config_registry)|NODE$)/i.test(name))
  const place = new Place({
    ...Object.fromEntries(ofNpm.map((name) => [name, undefined])),
    PATH: `${dirname(process.execPath)}:/usr/bin:/bin`,
    HOME: process.env['HOME'],
    npm_config_update_notifier: 'false',
    npm_config_loglevel: 'error',
  })
  onTestFinished(() => place.dispose())
  const shell = async (command: string): Promise<string> =>
    ok(await place.run(['/bin/bash', '-c', `exec 2>&1\n${command}`])).stdout
  for (const { language, text } of blocks) {
    if (['py', 'ts'].includes(language)) script(place, text, FILE_NAME.exec(text)?.[1])
  }
  await shell('npm init -y')

  const lastRows: unknown[] = []
  for (const { command, shown } of commands) {
    const parts = command.replace('../rankzero', tarball()).split(' && ')
    let output = ''
    for (const part of parts) output = await shell(part)
    expectShown({ command, shown }, output)
    const row = await shell('npx rankzero export --metric loss | tail -n 1')
    lastRows.push(JSON.parse(row))
  }
  expect(lastRows).toMatchObject([
    { step: 999, count: 1 },
    { step: 999, count: 2 },
  ])
})
