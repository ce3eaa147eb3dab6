/** `npx vitest run test/reference -u` regenerates docs/reference/cli.md. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { SECTIONS } from '../../lib/cli/listing.ts'
import { cliPage, collectHelp } from './cli.ts'

it('cli.md matches the help of every command and subcommand', async () => {
  const all = await collectHelp()
  const commands = all.map(({ path }) => path.join(' '))
  expect(commands).toEqual(expect.arrayContaining(['run', 'demo', 'config show', 'artifacts gc']))
  // The list of commands is written apart from their definitions, so that it need not load them.
  for (const usage of Object.values(SECTIONS).flatMap((section) => Object.keys(section))) {
    const { text = '' } = all.find(({ path }) => path.join(' ') === usage.split(' ')[0]) ?? {}
    const own = /^Usage: rankzero (.*)/.exec(text)?.[1]
    expect(own?.replace('-- COMMAND...', '<COMMAND...>').replace(' [options] [command]', '')).toBe(usage)
  }
  await expect(cliPage(all)).toMatchFileSnapshot(join(import.meta.dirname, '../../docs/reference/cli.md'))
}, 120_000)
