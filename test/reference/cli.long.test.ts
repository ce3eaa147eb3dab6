/** `npx vitest run test/reference -u` regenerates docs/reference/cli.md. */
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { cliPage, collectHelp } from './cli.ts'

it('cli.md matches the help of every command and subcommand', async () => {
  const all = await collectHelp()
  const commands = all.map(({ path }) => path.join(' '))
  expect(commands).toEqual(expect.arrayContaining(['run', 'demo', 'config show', 'artifacts gc']))
  await expect(cliPage(all)).toMatchFileSnapshot(join(import.meta.dirname, '../../docs/reference/cli.md'))
}, 120_000)
