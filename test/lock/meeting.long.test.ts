/** Endpoint files of other users. Needs root. */
import { chownSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { meetingPath, readMeeting, writeMeeting } from '../../lib/lock/index.ts'
import { dir, endpoint, MEETING, registerHooks } from './meeting-kit.ts'

registerHooks()

describe('the file of a meeting', () => {
  it('is ignored if another user owns it', () => {
    writeMeeting(dir, endpoint)
    chownSync(meetingPath(dir, MEETING), 65_534, 65_534)
    expect(readMeeting(dir, MEETING)).toBeNull()
  })
})
