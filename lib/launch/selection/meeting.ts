import { parseJson, readAside } from '../../base/subprocess.ts'
// Not the room's door: that one loads SQLite, which the supervisor must be able to live without.
import { findMeeting, meetingPath } from '../../lock/meeting.ts'
import type { Endpoint } from '../../record/run-status.ts'

/**
 * The meeting file, in whichever of the lock directories the daemons use: the first may be on a disk that
 * hangs, the others are on this node. 'silent': that disk does not answer, and the others have none.
 */
export async function askMeeting(
  [first = '', ...others]: readonly string[], meeting: string, ms?: number,
): Promise<Endpoint | 'silent' | null> {
  const text = await readAside(meetingPath(first, meeting), { own: true, ...ms === undefined ? {} : { ms } })
  return parseJson<Endpoint>(text ?? '') ?? findMeeting(others, meeting) ?? (text === null ? 'silent' : null)
}

export async function meetingAside(
  lockDirs: readonly string[], meeting: string, ms?: number,
): Promise<Endpoint | null> {
  const found = await askMeeting(lockDirs, meeting, ms)
  return found === 'silent' ? null : found
}
