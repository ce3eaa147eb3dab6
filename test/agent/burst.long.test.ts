import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { runAgent } from '../../lib/agent/index.ts'
import { MiniHead, pointsOf, until } from './mini-head.ts'
import { expected, makePlace, Owner } from './place.ts'

// A new connection or the spool would release the burst too, and on a busy machine these timeouts cause that.
vi.mock('../../lib/agent/limits.ts', async (original) => ({
  ...(await original<object>()),
  ACK_STALL_MS: 3_600_000,
  PEER_SILENT_MS: 3_600_000,
  SPOOL_AFTER_MS: 3_600_000,
}))

test.each(['fills', 'is closed'])('a burst waits in its ring for a slow head, until it %s', async (how) => {
  const at = makePlace({})
  const dir = join(at.options.dir, 'run-1')
  mkdirSync(dir, { recursive: true })
  const aggregator = await new MiniHead(dir, {}).listen(at.options.lockDir, at.options.meeting)
  onTestFinished(() => {
    aggregator.close()
    at.remove()
  })
  const owner = new Owner(at)
  const done = runAgent(at.options)
  await until(() => owner.journal.acked() === 2, 'the definitions')
  const book = aggregator.books.get(owner.instance)!
  aggregator.isCommitting = true
  owner.log(50_000)
  await until(() => book.acked > 2 && aggregator.frames.at(-1) === 'BEAT', 'a round without a batch')
  expect(book.acked).toBeLessThan(40_000)
  if (how === 'fills') {
    owner.log(100_000)
    await until(() => book.acked > 50_000, 'more than the calm share')
  }
  expect(owner.journal.acked()).toBe(2)
  owner.end()
  expect(await done).toBe(0)
  expect(pointsOf(book)).toEqual(expected(owner.logged))
  expect(aggregator.frames.filter((type) => type === 'HELLO')).toHaveLength(1)
})
