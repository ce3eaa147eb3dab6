/** The files beside the locks: what is read of them after a crash, and by whom they may have been written. */
import { readdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import {
  meetingPath, meetingSecretPath, readBegun, readMeeting, removeMeeting, writeBegun, writeMeeting,
} from '../../lib/lock/index.ts'
import { findMeeting } from '../../lib/lock/meeting.ts'
import { ensureKeys } from '../../lib/transport/index.ts'
import { dir, endpoint, MEETING, registerHooks } from './meeting-kit.ts'

registerHooks()

describe('the file of a meeting', () => {
  it('is read as it was written, by its owner alone', () => {
    writeMeeting(dir, endpoint)
    const path = meetingPath(dir, MEETING)
    expect(readMeeting(dir, MEETING)).toEqual(endpoint)
    expect(statSync(path).mode & 0o777).toBe(0o600)
    const target = join(dir, 'target')
    writeFileSync(target, readFileSync(path))
    rmSync(path)
    symlinkSync(target, path)
    expect(readMeeting(dir, MEETING)).toBeNull()
  })

  it('is none when it was cut off anywhere, and never wrong when one character is another', () => {
    writeMeeting(dir, endpoint)
    const path = meetingPath(dir, MEETING)
    const whole = readFileSync(path, 'latin1')
    for (let at = 0; at < whole.length; at++) {
      writeFileSync(path, whole.slice(0, at), 'latin1')
      expect(readMeeting(dir, MEETING), `cut at ${at}`).toBeNull()
      const other = whole[at] === '1' ? '2' : '1'
      writeFileSync(path, whole.slice(0, at) + other + whole.slice(at + 1), 'latin1')
      // The name of the check itself may be what changed: all else is right then.
      const found = readMeeting(dir, MEETING)
      if (found !== null) expect(found, `${other} at ${at}`).toMatchObject(endpoint)
    }
  })

  it('is found in whichever of several directories has it', () => {
    writeMeeting(dir, endpoint)
    expect(findMeeting([join(dir, 'none'), dir], MEETING)).toEqual(endpoint)
    expect(findMeeting([join(dir, 'none')], MEETING)).toBeNull()
  })
})

it('nothing of a meeting stays for the next job that has its id', () => {
  writeBegun(dir, MEETING, { run: endpoint.run, dir: endpoint.dir })
  expect(readBegun(dir, MEETING)).toEqual({ run: endpoint.run, dir: endpoint.dir })
  const secret = meetingSecretPath(dir, MEETING)
  const first = ensureKeys(secret)
  writeMeeting(dir, endpoint)
  expect(readBegun(dir, MEETING)).toBeNull()
  removeMeeting(dir, MEETING)
  expect(readdirSync(dir)).toEqual([])
  expect(ensureKeys(secret)).not.toEqual(first)
})
