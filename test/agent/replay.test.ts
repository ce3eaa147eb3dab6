/** An agent counts the replay of a starting aggregator as progress, on whichever node that runs. */
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { Notes } from '../../lib/agent/notes.ts'
import { Seeker } from '../../lib/agent/discovery/seek.ts'
import { publishReplay, replayPath, sharedReplayPath } from '../../lib/lock/replay.ts'

const meeting = randomBytes(16).toString('hex')
let root: string
beforeEach(() => { root = mkdtempSync(join(tmpdir(), 'rz-replay-')) })
afterEach(() => rmSync(root, { recursive: true }))

it.each([
  ['this node', () => replayPath(root, meeting)],
  ['a node that shares the run directory', () => sharedReplayPath(root, meeting)],
])('a replay on %s is progress only while it advances', (_, path) => {
  const options = { meeting, dir: root, lockDir: root, node: 'here', secretFile: null, notes: new Notes() }
  const seeker = new Seeker({ ...options, warn: expect.unreachable })
  const lookAt = (now: number, done: number): [number, boolean] => {
    publishReplay(path(), { run: 'run', done, total: 1000 })
    seeker.look(now, false)
    return [seeker.replayAt, seeker.isAlone]
  }
  expect(lookAt(1000, 10)).toEqual([1000, false])
  expect(lookAt(90_000, 20)).toEqual([90_000, false])
  expect(lookAt(180_000, 20)).toEqual([90_000, true])
})
