import { afterEach, expect, it, vi } from 'vitest'
import type { Request } from '../../lib/backend/comet/core-requests.ts'
import { Experiment } from '../../lib/backend/comet/experiment.ts'
import type { Http } from '../../lib/backend/comet/http.ts'
import { unknown } from '../../lib/reader/live-status.ts'
import { sleep } from '../../lib/base/clock.ts'

afterEach(() => { vi.useRealTimers() })

it.each([
  ['end', 500, [true, false]], ['leave', 500, [true, false]], ['end', 1e6, [false]], ['leave', 1e6, [false]],
] as const)('%s is the last word after a heartbeat that takes %i ms', async (how, beatMs, expected) => {
  vi.useFakeTimers()
  const heard: boolean[] = []
  const call = async ({ path, body }: Request) => {
    const isAlive = path.endsWith('status-report/update') ? JSON.parse(body!).is_alive : null
    if (isAlive) await sleep(beatMs)
    if (isAlive !== null) heard.push(isAlive)
    return { status: 200, headers: {}, text: '', body: { runId: 'run' } }
  }
  const http = { call } as unknown as Http
  const extras = { view: () => null, upload: vi.fn<() => Promise<never>>() }
  const experiment = new Experiment({ http, apiKey: { value: 'key' },
    workspace: () => null, off: () => [], tags: [], tails: () => new Map(), ...extras })
  experiment.status(unknown({ run: 'run', dir: '' }))
  void experiment.open('row')
  await vi.advanceTimersByTimeAsync(100)
  void experiment[how]('finished', new AbortController().signal)
  await vi.advanceTimersByTimeAsync(5000)
  expect(heard).toEqual(expected)
})
