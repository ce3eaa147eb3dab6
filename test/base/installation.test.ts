/** Each way to install rankzero has its own words, and they name what is there. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { installation } from '../../lib/base/installation.ts'

const root = mkdtempSync(join(tmpdir(), 'rz-installed-'))
afterAll(() => rmSync(root, { recursive: true }))

function folder(...names: string[]): string {
  const path = join(root, ...names)
  mkdirSync(path, { recursive: true })
  writeFileSync(join(path, 'package.json'), '{ "version": "0.3.0" }')
  return path
}

test('by npm, in a project', () => {
  folder('a project')
  const one = installation(folder('a project', 'node_modules', 'rankzero'))
  expect(one).toMatchObject({ by: 'npm', command: 'npx rankzero', zeromq: 'npm rebuild zeromq' })
  expect(one.addon).toContain('npm rebuild rankzero')
  expect(one.client('/usr/bin/python3'))
    .toBe(`/usr/bin/python3 -m pip install '${root}/a project/node_modules/rankzero/lib/python'`)
})

test('by npm, for the whole machine', () => {
  const one = installation(folder('usr', 'lib', 'node_modules', 'rankzero'))
  expect(one).toMatchObject({ by: 'npm', command: 'rankzero', zeromq: 'npm rebuild -g zeromq' })
  folder('lib')
  expect(installation(folder('lib', 'node_modules', 'rankzero')).command).toBe('npx rankzero')
})

test('by pip: nothing of npm, which need not be there', () => {
  const path = folder('site-packages', 'rankzero_command')
  writeFileSync(join(path, 'package.json'), '{ "version": "0.3.0", "installedBy": "pip" }')
  const { client, ...one } = installation(path)
  expect(one).toMatchObject({ by: 'pip', command: 'rankzero' })
  expect(client('/opt/python3')).toBe('/opt/python3 -m pip install rankzero==0.3.0')
  expect([...Object.values(one), client('python3')].join('\n')).not.toMatch(/\bnp[mx]\b/)
})

test('from a checkout', () => {
  const one = installation()
  const path = resolve(import.meta.dirname, '../..')
  expect(one).toMatchObject({ by: 'checkout', path, command: 'npx rankzero' })
  const [, script] = one.addon.split('then: node ')
  const asShellReadsIt = execFileSync('sh', ['-c', `printf '%s\\n' ${script}`], { encoding: 'utf8' })
  expect(asShellReadsIt).toBe(`${path}/native/install.js\n`)
})
