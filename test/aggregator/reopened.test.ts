import { basename, dirname } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import * as services from '../../lib/aggregator/services.ts'
import { NODE_LOST_MS, RUN_LINGER_MS } from '../../lib/session/limits.ts'
import { Trainer } from '../state/resume-desk.ts'
import { startAggregator } from './in-process.ts'

it('keeps an ended run that an agent has opened again until that agent has announced its ranks', async () => {
  const built = vi.spyOn(services, 'withServices')
  onTestFinished(() => built.mockRestore())
  const served = () => built.mock.results.at(-1)?.value as services.ServedRun
  const { dir, exit } = await startAggregator()
  const { state, committer, clock } = served()
  const { origin, instance } = new Trainer(0, 1, clock())
  for (const note of state.join(origin, 1, clock(), { ledgerBefore: null })) committer.push(note)
  const departure = { exit: 0, signal: null, cause: 'end-record' }
  const body = { instance, seq: 0, logged: 0, lost: 0, refused: 0, departure, at: clock() }
  committer.push({ type: 'note', kind: 'ended', body, at: clock() })
  await exit

  const again = await startAggregator({ parent: dirname(dir), run: basename(dir), fresh: false })
  const { end, openedAt, lifetime } = served()
  const isDue = (afterMs: number, helloAt = -Infinity) =>
    end.isDue(openedAt + afterMs, -Infinity, { helloAt, deserted: false })
  const due = [isDue(2 * RUN_LINGER_MS), isDue(NODE_LOST_MS), isDue(2 * RUN_LINGER_MS, openedAt)]
  lifetime.stop(0)
  await again.exit
  expect(due).toEqual([false, true, true])
})
