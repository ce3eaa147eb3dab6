/** Follows a page of the guide as a reader would: saves its files, and types its commands. */
import { chmodSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect } from 'vitest'
import { blocksOf, commandsOf, expectShown, FILE_NAME } from '../pages.ts'
import { RANKZERO, SITE } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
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

/** `between` runs before the second command that has `--resume`, and can type commands of its own. */
export async function follow(
  place: Scripts,
  page: string,
  env: NodeJS.ProcessEnv = {},
  between?: (type: (command: string) => Promise<void>, resume: string) => Promise<void>,
): Promise<void> {
  const own = { ...prepare(place, page), ...env }
  const commands = blocksOf(page)
    .filter(({ language }) => language === 'console')
    .flatMap(({ text }) => commandsOf(text))
    .filter(({ command }) => !command.startsWith('pip install'))
  expect(commands.length).toBeGreaterThan(2)
  const type = async (command: string): Promise<void> => {
    const { stdout, code } = await place.run(['/bin/bash', '-c', `exec 2>&1\n${command}`], own)
    expect(code, `${command}\n${stdout}`).toBe(0)
  }
  const resume = commands.filter(({ command }) => command.includes('--resume'))[1]
  for (const one of commands) {
    if (one === resume) await between?.(type, one.command)
    const { stdout, code } = await place.run(['/bin/bash', '-c', `exec 2>&1\n${one.command}`], own)
    expect(code !== 0, `${one.command}\n${stdout}`).toBe(one.command.includes('--preempt-at'))
    expectShown(one, stdout)
    // The shape of an output ignores its numbers.
    if (one.command.endsWith('wc -l')) expect(stdout).toBe(one.shown)
  }
}
