/** What npm starts when it installs us, or packs us from a git URL. */
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'

const NATIVE = resolve(import.meta.dirname, '../../native')
let root = ''
beforeEach(() => { root = mkdtempSync(join(tmpdir(), 'rz-install-')) })
afterEach(() => rmSync(root, { recursive: true }))

/** A checkout with as much of ours as `name` needs. */
function checkout(...names: string[]): void {
  mkdirSync(join(root, 'native'))
  const manifest = { type: 'module', scripts: { build: 'touch built' } }
  writeFileSync(join(root, 'package.json'), JSON.stringify(manifest))
  for (const name of [...names, 'npm-environment.js']) cpSync(join(NATIVE, name), join(root, 'native', name))
}

test('a clone that npm only packs compiles nothing, and says why it takes long', () => {
  checkout('install.js', 'tell.js')
  const env = { ...process.env, _PACOTE_NO_PREPARE_: 'git+file:///x#1', npm_config_local_prefix: root }
  const done = spawnSync(process.execPath, [join(root, 'native/install.js')], { encoding: 'utf8', env })
  const said = expect.stringMatching(/^rankzero: building from source, .*\n$/)
  expect([done.status, done.stdout, done.stderr]).toEqual([0, '', said])
  expect(existsSync(join(root, 'native/build'))).toBe(false)
})

test('dist/ is built once, and again when a source is newer', () => {
  checkout('prepare.js')
  mkdirSync(join(root, 'node_modules/rolldown'), { recursive: true })
  for (const folder of ['lib', 'dist', 'dist/types']) mkdirSync(join(root, folder))
  const write = (path: string, at: number): void => {
    writeFileSync(join(root, path), '')
    utimesSync(join(root, path), at, at)
  }
  const builds = (): boolean => {
    rmSync(join(root, 'built'), { force: true })
    spawnSync(process.execPath, [join(root, 'native/prepare.js')])
    return existsSync(join(root, 'built'))
  }
  const soon = Date.now() / 1000 + 100
  expect(builds()).toBe(true)
  write('dist/types/index.d.ts', soon)
  expect(builds()).toBe(false)
  write('lib/a.ts', soon + 1)
  expect(builds()).toBe(true)
})

test('who waits hears us, although npm keeps what scripts print', () => {
  writeFileSync(join(root, 'script.mjs'), `import { tell } from '${NATIVE}/tell.js'\ntell('a word')\n`)
  const npm = `process.title = 'npm install'
require('child_process').spawnSync('sh', ['-c', '${process.execPath} ${root}/script.mjs; true'])`
  writeFileSync(join(root, 'npm.cjs'), npm)
  const { stdout } = spawnSync('bash', ['-c', `'${process.execPath}' '${root}/npm.cjs' 2>&1 | cat`])
  expect(stdout.toString()).toBe('rankzero: a word\n')
})
