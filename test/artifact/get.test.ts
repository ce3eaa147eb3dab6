import { mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { layOut, Staging } from '../../lib/artifact/store/lay-out.ts'
import { temporaryPath } from '../../lib/base/temporary.ts'
import { open } from './kit.ts'

it.each(['an empty directory', 'nothing yet'])('fills the target of a link to %s', (what) => {
  const { dir, file } = open()
  if (what === 'an empty directory') mkdirSync(join(dir, 'real'))
  symlinkSync('real', join(dir, 'link'))
  expect(layOut(dir, [file('a/net.pt', 'one')], join(dir, 'link')).out).toBe(join(dir, 'link'))
  expect(readdirSync(join(dir, 'real'))).toEqual(['a'])
  expect(readFileSync(join(dir, 'link/a/net.pt'), 'utf8')).toBe('one')
})

it('keeps an existing directory, and accepts lost+found and what a killed container left', () => {
  const { dir, file } = open()
  const out = join(dir, 'volume')
  mkdirSync(join(out, 'lost+found'), { recursive: true })
  mkdirSync(temporaryPath(`${out}/`).replace(/\.[0-9a-f]{12}-/, '.000000000000-'))
  const { ino } = statSync(out)
  layOut(dir, [file('net.pt', 'one')], out)
  expect([statSync(out).ino, readFileSync(join(out, 'net.pt'), 'utf8')]).toEqual([ino, 'one'])
})

it('overwrites nothing that appeared during the download', () => {
  const { dir, file } = open()
  const out = join(dir, 'out')
  mkdirSync(out)
  const model = file('net.pt', 'one')
  const staging = new Staging([model], out)
  staging.begin()
  writeFileSync(staging.pathOf(model), 'one')
  writeFileSync(join(out, 'net.pt'), 'theirs')
  expect(() => staging.finish()).toThrow(/is not empty/)
  staging.abandon(null)
  expect([readdirSync(out), readFileSync(join(out, 'net.pt'), 'utf8')]).toEqual([['net.pt'], 'theirs'])
})
