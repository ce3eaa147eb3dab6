/** What counts-stream.test.ts and counts-stream.long.test.ts share. */
import type { StreamCounts } from '../../lib/backend/index.ts'
import { originOf, Sender } from '../state/sender.ts'

export const rank = (number: number, more = {}): Sender =>
  new Sender(originOf(`${number}`.repeat(32), number, more))

/** All that the stream gives until it has read everything. */
export function take(stream: Generator<StreamCounts | 'busy' | 'idle'>): StreamCounts[] {
  const taken: StreamCounts[] = []
  for (;;) {
    const { value } = stream.next() as { value: StreamCounts | 'busy' | 'idle' }
    if (value === 'idle') return taken
    if (value !== 'busy') taken.push(value)
  }
}
