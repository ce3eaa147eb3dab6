import type { StreamText } from '../../backend/index.ts'
import { cursorsBefore } from '../../derived/checkpoints.ts'
import { followEntries } from '../../derived/positions.ts'
import type { Ledger } from '../../ledger/index.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import type { PayloadCursor } from './payload-reader.ts'
import { Texts } from './texts.ts'

export interface TextCursor { n: number; payloads: PayloadCursor }

/** The texts of a ledger as a stream for backends, numbered from 1, without end (see row-reader.ts). */
export function* readTexts(ledger: Ledger, from: number): Generator<StreamText | 'busy' | 'idle', never> {
  const [saved] = cursorsBefore<TextCursor>(ledger, 'texts', from)
  const texts = new Texts(saved?.cursor.payloads)
  let n = saved?.cursor.n ?? 0
  for (const entries = followEntries(ledger, texts.topics, texts.next); ;) {
    const entry = entries.next().value
    for (const text of entry === 'idle' ? [] : texts.take(entry)) {
      // Ledgers of earlier versions were not redacted.
      if (++n >= from) yield { n, world: texts.world, ...text, line: withoutSecrets(text.line) }
    }
    yield entry === 'idle' ? entry : 'busy'
  }
}
