/** What is wrong with COMMAND, by its cause. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { whyNotRunnable, whyNotStarted } from '../../lib/launch/runnable.ts'
import { Place } from '../scenario/harness.ts'
import { file, place, registerHooks } from './runnable-kit.ts'

registerHooks()

const PATH = `${place}:/usr/bin:/bin`

describe('COMMAND is looked for before anything starts', () => {
  test.each([
    ['a program in PATH', 'tool', null], ['a path', join(place, 'tool'), null],
    ['a name that is nowhere', 'no-such-thing', 'NOT_FOUND'],
    ['a path that is nowhere', join(place, 'x'), 'NOT_FOUND'], ['a directory', place, 'NOT_FOUND'],
    ['no name at all', '', 'NOT_FOUND'],
  ])('%s', (_, name, code) => { expect(whyNotRunnable([name], { PATH })?.code ?? null).toBe(code) })

  test('a file without the execute bit', () => {
    const error = whyNotRunnable(['plain'], { PATH: `/nowhere:${place}` })
    expect(error).toMatchObject({ code: 'NOT_EXECUTABLE', exit: 126 })
    expect(error?.remedy).toContain(`chmod +x ${join(place, 'plain')}`)
  })

  test('beyond folders in PATH that cannot be looked into, or are none', () => {
    // Too long to be a path: refused as a folder of somebody else's is, for root too.
    const closed = `/${'x'.repeat(5000)}`
    expect(whyNotRunnable(['tool'], { PATH: `${closed}:${place}/plain:${place}` })).toBeNull()
    expect(whyNotRunnable(['nothing'], { PATH: closed })?.code).toBe('NOT_FOUND')
  })

  test('quoted as a whole', () => {
    expect(whyNotRunnable(['tool --lr 1'], { PATH })).toMatchObject({
      message: 'COMMAND "tool --lr 1" is quoted as a single argument',
      remedy: 'remove the quotes around it: rankzero run -- tool --lr 1',
    })
    expect(whyNotRunnable(["cd x && tool 'a'", 'b c'], { PATH: `${PATH}` })?.remedy).toBeDefined()
    expect(whyNotRunnable(["tool > 'a'", 'b c'], { PATH })?.remedy)
      .toBe("run it in a shell: rankzero run -- sh -c 'tool > '\\''a'\\''' 'b c'")
  })
})

describe('a script', () => {
  test.each([
    ['with Windows line ends', '#!/bin/bash\r\necho\r\n', /Windows line endings/, /sed -i 's\/\\r\$\/\/' /],
    ['… found by env', '#!/usr/bin/env sh\r\n', /Windows line endings/, /sed/],
    ['without its interpreter', '#!/opt/none/python3 -u\n', /interpreter \/opt\/none\/python3 does not/,
      /install/],
    ['… found by env', '#!/usr/bin/env no-such-python\n', /interpreter no-such-python does not/, /install/],
    ['with a byte-order mark', '\ufeff#!/usr/bin/env python3\n', /byte-order mark/, /sed/],
  ])('%s', (_, text, why, remedy) => {
    const error = whyNotRunnable([file('script', text)], { PATH })
    expect(error).toMatchObject({ code: 'NOT_EXECUTABLE', exit: 126 })
    expect(error!.message).toMatch(why)
    expect(error!.remedy).toMatch(remedy)
    // The cure cures.
    if (error!.remedy.includes('sed -i')) {
      spawnSync('sh', ['-c', error!.remedy.slice(error!.remedy.indexOf('sed -i'))])
      expect(whyNotRunnable([join(place, 'script')], { PATH })).toBeNull()
    }
  })

  test.each([
    ['no first line of its own', 'echo\n'], ['options for env', '#!/usr/bin/env -S A=1 sh -e\n'],
    ['an option that a program reads as it likes', '#!/bin/sh -e\r\n'],
    ['a byte-order mark, for a shell', '\ufeff#!/bin/bash\n'], ['nothing', ''],
    ['bytes of a program', Buffer.from('\x7fELF\r\n', 'latin1')],
  ])('with %s is nothing to us', (_, text) => {
    expect(whyNotRunnable([file('script', text)], { PATH })).toBeNull()
  })
})

describe('what the system refuses', () => {
  let room: Place
  beforeEach(() => { room = new Place() })
  afterEach(() => room.dispose())

  test.each([['E2BIG', 126], ['EAGAIN', 126], ['ENOENT', 127], ['EWHATEVER', 126]])('%s', (code, exit) => {
    const error = whyNotStarted(['tool'], { PATH }, Object.assign(new Error(`spawn ${code}`), { code }))
    expect(error.exit).toBe(exit)
    expect(error.message).toMatch(/^COMMAND tool cannot be started: ./)
    expect(error.remedy).not.toBe('')
  })
})
