/** The otlp backend in the test's own process, and sample data for each of its streams. */
import { backendSettings, keysOf } from '../../lib/backend/index.ts'
import { driver } from '../../lib/backend/otlp/driver.ts'
import type {
  Backend,
  BackendPlace,
  Outcome,
  StreamCounts,
  StreamRow,
  Writer,
} from '../../lib/backend/port.ts'
import { resolveKeys } from '../../lib/config/keys.ts'
import type { Sources } from '../../lib/config/find.ts'
import { HttpClient, type Connect } from '../../lib/http/index.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import type { RunEvent } from '../../lib/record/run-event.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'

export type Env = Record<string, string | undefined>

export const TIME = 1_800_000_000_000
export const VALUES = [0.1, 0, -1.5e300, 5e-324, 'NaN', 'Infinity', '-Infinity']

const connect: Connect = (options) => new HttpClient({ ...options, env: {} })

export async function toolsOf(env: Env, flags: Sources['flags'] = {}) {
  const keys = await resolveKeys({ env, flags }, keysOf(['otlp']))
  return { settings: backendSettings(env), keys, connect }
}

export const placeOf = (env: Env): BackendPlace =>
  driver.place({ run: 'run-1', dir: '', settings: backendSettings(env) })

export async function openOtlp(env: Env, place = placeOf(env), flags = {}): Promise<Backend> {
  const backend = driver.open(place, await toolsOf(env, flags), '')
  backend.status({ project: 'digits', name: 'größe' } as RunStatus)
  return backend
}

export async function send<Item>(writer: Writer<Item>, items: Item[], cursor = {}): Promise<Outcome> {
  const opened = await writer.open(cursor)
  if (opened.is !== 'done') return opened
  const parts = items.map((item) => writer.encode(item).data)
  return writer.write(writer.pack(parts, TIME), new AbortController().signal)
}

const STEPS = [0, 1, 127, 128, 2 ** 32, 2 ** 53 - 1, -3]
export const ROWS = VALUES.map((value, i) => {
  const row = { metric: 'loss', step: STEPS[i], value, count: 1, expected: 1 }
  return { n: i + 1, time: TIME + i, row, has: () => false } as unknown as StreamRow
})

export function histogram(step: number, values: number[], time = TIME): StreamCounts {
  return { type: 'histogram', n: step, name: 'weights', step, time, ranks: [0], ...histogramOf(values) }
}

export const LINE = { n: 1, time: TIME, rank: 3, world: 4, stream: 'stderr', line: 'naïve "✓" 🚀' } as const

export async function exportSamples({ rows, systems, counts, texts, events }: Backend): Promise<Outcome[]> {
  const values = [
    ['sys/cpu', 50],
    ['sys/gpu/1/power', 71.5],
    ['sys/infiniband/rx', 4e10],
  ] as const
  const many = Array.from({ length: 1000 }, (_, i) => i / 7)
  const event = { id: 'end', at: TIME, event: 'ended', name: 'first', status: 'failed' } as RunEvent
  return [
    await send(rows!, ROWS),
    await send(systems!, [{ n: 1, host: 'node-1', time: TIME, step: 0, values }]),
    await send(counts!, [histogram(1, [-3, -0.1, 0, 1.5, NaN]), histogram(2, many), histogram(3, [NaN])]),
    await send(texts!, [LINE]),
    await send(events!, [{ n: 1, event }]),
  ]
}
