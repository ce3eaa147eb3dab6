import { expect, it } from 'vitest'
import { Session, type SessionNote } from '../../lib/session/index.ts'
import { scratch } from '../journal/helpers.ts'

it('commits each change of state, the name from init(), and the final status with its time', async () => {
  const notes: SessionNote[] = []
  const dir = scratch('disk')
  const session = new Session(
    {
      run: 'r',
      dir,
      job: 'j',
      lockDir: dir,
      domains: [],
      project: 'p',
      name: 'generated',
      onCollision: 'fail',
      lockServers: null,
      waiting: () => {},
      unsure: () => {},
      commit: (note) => Promise.resolve(void notes.push(note)),
    },
    null,
  )
  await session.start()
  await session.adopt({ name: 'chosen' })
  expect(session.closing).toBe(false)
  await session.drain()
  expect(session.closing).toBe(true)
  await session.end('failed', 1234)
  expect(notes).toMatchObject([
    { state: 'live', name: 'generated' },
    { state: 'live', name: 'chosen' },
    { state: 'draining' },
    { state: 'ended', status: 'failed', endedAt: 1234 },
  ])
})
