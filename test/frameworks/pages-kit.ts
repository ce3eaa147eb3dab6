/** Follows a page of the guide as a reader would: saves its files, and types its commands. */
import { chmodSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import { blocksOf, commandsOf, expectShown, FILE_NAME } from '../pages.ts'
import { RANKZERO, SITE } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import type { Ended } from '../scenario/harness.ts'
import type { Scripts } from './kit.ts'

/** Returns an environment with the commands that pip would have installed, and writes the page's scripts. */
export function prepare(place: Scripts, page: string): NodeJS.ProcessEnv {
  const bin = join(place.root, 'bin')
  mkdirSync(bin, { recursive: true })
  const commands = {
    rankzero: `'${RANKZERO}'`,
    // The shared environment's torchrun would start its own Python.
    torchrun: `'${place.python}' -m torch.distributed.run`,
  }
  for (const [name, words] of Object.entries(commands)) {
    writeFileSync(join(bin, name), `#!/bin/sh\nexec ${words} "$@"\n`)
    chmodSync(join(bin, name), 0o755)
  }
  for (const { language, text } of blocksOf(page)) {
    const name = FILE_NAME.exec(text)?.[1]
    if (language === 'py' && name !== undefined) writeFileSync(join(place.root, name), text)
  }
  expect(existsSync(join(place.root, 'train.py'))).toBe(true)
  return {
    PATH: [bin, dirname(place.python), dirname(VENV_PYTHON), process.env['PATH']].join(':'),
    PYTHONPATH: SITE,
    PYTHONDONTWRITEBYTECODE: '',
  }
}

/** Types a page's commands. Resolves to a function that types further ones, which must succeed. */
export async function follow(
  place: Scripts,
  page: string,
  env: NodeJS.ProcessEnv = {},
): Promise<(command: string) => Promise<void>> {
  const own = { ...prepare(place, page), ...env }
  const shell = (command: string): Promise<Ended> =>
    place.run(['/bin/bash', '-c', `exec 2>&1\n${command}`], own)
  const commands = commandsIn(page)
  expect(commands.length).toBeGreaterThan(1)
  for (const one of commands) {
    const { stdout, code } = await shell(one.command)
    expect(code !== 0, `${one.command}\n${stdout}`).toBe(one.command.includes('--preempt-at'))
    expectShown(one, stdout)
    // The shape of an output ignores its numbers.
    if (one.command.endsWith('wc -l')) expect(stdout).toBe(one.shown)
  }
  return async (command) => {
    const { stdout, code } = await shell(command)
    expect(code, `${command}\n${stdout}`).toBe(0)
  }
}

export const commandsIn = (page: string): ReturnType<typeof commandsOf> =>
  blocksOf(page)
    .filter(({ language }) => language === 'console')
    .flatMap(({ text }) => commandsOf(text))
    .filter(({ command }) => !command.startsWith('pip install'))
