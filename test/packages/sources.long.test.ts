/** The manual's commands, on a fresh clone of HEAD. Each installation takes about a minute. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { blocksOf } from '../pages.ts'
import { script } from '../python/kit.ts'
import { Place } from '../scenario/harness.ts'
import { ROOT } from '../setup/tiers.js'

it.each([
  ['a checkout', 'npm install ../rankzero'],
  ['a git URL', 'npm install "git+file://${PWD%/*}/rankzero"'],
  ['a tarball', 'npm pack ../rankzero && npm install ./rankzero-0.1.0.tgz'],
])('installs from %s, and the first example runs', async (_, install) => {
  const ofNpm = Object.keys(process.env).filter((name) => /^npm_config_(local_)?prefix$/i.test(name))
  const PATH = process.env['PATH']!.replaceAll(/[^:]*node_modules[^:]*:/g, '')
  const place = new Place({
    ...Object.fromEntries(ofNpm.map((name) => [name, undefined])),
    PATH,
    HOME: process.env['HOME'],
  })
  onTestFinished(() => place.dispose())
  mkdirSync(join(place.root, 'project'))
  script(
    place,
    blocksOf('docs/guide/first-run.md').find(({ language }) => language === 'js')!.text,
    'project/train.mjs',
  )
  const lines = [
    'git clone -q "$0" rankzero',
    'cd project',
    'npm init -y',
    install,
    'npx rankzero run --nproc 2 -- node train.mjs',
  ]
  const { code, stderr } = await place.run(['/bin/sh', '-c', lines.join(' && '), ROOT])
  expect(code, stderr).toBe(0)
  expect(place.rows().at(-1)).toMatchObject({ step: 999, count: 2 })
})
