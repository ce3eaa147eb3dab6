/** Writers take one run from each other on a real server, while requests and answers are lost or repeated. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { fetchHeads } from '../../lib/bucket/downloads.ts'
import { restoreLedger } from '../../lib/bucket/index.ts'
import { ownSource, removeRun } from '../../lib/bucket/manage.ts'
import { Publisher } from '../../lib/bucket/publisher.ts'
import { RunStore, withStore } from '../../lib/bucket/store.ts'
import { Writer } from '../../lib/bucket/writer.ts'
import { anchorOf } from '../../lib/derived/manifest.ts'
import { openLedger, type Entry, type Ledger } from '../../lib/ledger/index.ts'
import { ledgerPath } from '../../lib/ledger/run-paths.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { randomRun } from '../derived/random-run.ts'
import { indexInPasses, withoutDerived } from '../indexer/indexed.ts'
import { random, SEED } from '../scenario/harness.ts'
import { sized } from '../setup/tier.ts'
import type { Call } from '../trackers/s3-proxy.ts'
import { linesOf, range, useServer, type Machine, type Site } from './kit.ts'

vi.mock('../../lib/s3/limits.ts', async (real) => ({ ...(await real<object>()), S3_RETRY_MS: 1 }))

const siteOf = useServer()
const RUN = '20260101-000000.000-abcdef'

/** The local view of the run on a machine, as the bucket has it now. */
async function fetched({ cache }: Machine): Promise<string> {
  await withStore(cache, (store) => fetchHeads(store, RUN, () => {}))
  return join(cache, RUN)
}

async function stored(site: Site): Promise<Entry[]> {
  if ((await site.head()) === null) return []
  return [...openLedger(ledgerPath(await fetched(await site.machine())), { readonly: true }).entries()]
}

class Holder {
  /** The last position of a commit that was confirmed. */
  confirmed = 0
  readonly machine: Machine
  readonly ledger: Ledger
  readonly publisher: Publisher
  readonly #writer: Writer
  #isOpen = true

  constructor(machine: Machine, dir: string) {
    mkdirSync(dir, { recursive: true })
    this.machine = machine
    this.ledger = openLedger(ledgerPath(dir))
    this.#writer = new Writer(new RunStore(machine.cache, machine.env), ownSource(dir, this.ledger))
    this.publisher = new Publisher(this.#writer, () => this.#commit())
  }

  static async take(site: Site): Promise<Holder> {
    const machine = await site.skipWait().machine()
    const dir = await fetched(machine)
    await restoreLedger(dir)
    return new Holder(machine, dir)
  }

  /** Appends the next entries of the history, at times that tell its writers apart. */
  log(history: readonly Entry[], count: number): void {
    const next = history.slice(this.ledger.append([])).slice(0, count)
    this.ledger.append(next.map((entry) => ({ ...entry, at: entry.at + this.machine.proxy.skewMs / 60_000 })))
  }

  /** A closed head moves its entries to a chunk. Returns the code of the error, if there is one. */
  async upload(isOpen: boolean, isLast = false): Promise<string | undefined> {
    this.#isOpen = isOpen
    try {
      await this.publisher.publish(await this.#commit(), isLast)
      return undefined
    } catch (error) {
      return (error as { code?: string }).code ?? String(error)
    }
  }

  async #commit() {
    const pos = this.ledger.append([])
    const head = await this.#writer.commit(() => ({ pos, isOpen: this.#isOpen }))
    this.confirmed = pos
    return head
  }
}

/** The machine is gone after `lifetime` requests. `delayed` gets the requests that arrive again later. */
function disturb({ proxy }: Machine, dice: () => number, lifetime: number, delayed: Call[]): void {
  let left = lifetime
  proxy.before = (call) => {
    if (left-- > 0 && call.line.startsWith('PUT') && dice() < 0.15) delayed.push(call)
    return left < 0 || dice() < 0.05
  }
  proxy.answer = ({ line }) => (line.startsWith('PUT') && dice() < 0.05 ? 409 : null)
  proxy.after = () => left === 0 || dice() < 0.08
}

function heal({ proxy }: Machine): void {
  proxy.before = proxy.after = () => false
  proxy.answer = () => null
}

describe('a run in a bucket', () => {
  it.for(range(sized({ long: 3, full: 40 })).map((n) => SEED + n))(
    'keeps every confirmed commit, and only its holder changes it, round %$ (seed %i)',
    async (seed, context) => {
      const [site, dice, history] = [siteOf(context), random(seed), randomRun(seed)]
      for (const [name, value] of Object.entries(site.server.env)) vi.stubEnv(name, value)
      const delayed: Call[] = []
      let earlier: Holder | null = null
      for (let term = 1; term <= 6; term++) {
        const holder = await Holder.take(site)
        holder.log(history, 1)
        expect(await holder.upload(true)).toBeUndefined()
        const before = await site.head()
        for (const call of delayed.splice(0)) await holder.machine.proxy.send(call)
        if (earlier !== null) {
          // It was only stopped, and has gone on by itself.
          heal(earlier.machine)
          earlier.log(history, 5)
          expect(await earlier.upload(false)).toBe('FENCED')
          if (dice() < 0.5) await earlier.publisher.withdraw()
          earlier.ledger.close()
        }
        expect(await site.head()).toEqual(before)
        disturb(holder.machine, dice, 1 + Math.floor(dice() * 50), delayed)
        for (let round = 0, error; round < 4 && error === undefined; round++) {
          holder.log(history, 1 + Math.floor(dice() * 12))
          if (dice() < 0.6) await indexInPasses(holder.ledger, 15)
          error = await holder.upload(dice() < 0.5)
          expect([undefined, 'UNAVAILABLE']).toContain(error)
        }
        const entries = await stored(site)
        expect(entries.length).toBeGreaterThanOrEqual(holder.confirmed)
        expect(entries.map(anchorOf)).toEqual(
          [...holder.ledger.entries()].slice(0, entries.length).map(anchorOf),
        )
        earlier = holder
      }
      const last = await Holder.take(site)
      last.log(history, Infinity)
      await indexInPasses(last.ledger, 15)
      expect(await last.upload(false, true)).toBeUndefined()
      const view = openLedger(ledgerPath(await fetched(await site.machine())), { readonly: true })
      const expected = linesOf([...rows(withoutDerived(last.ledger))])
      expect([linesOf([...rows(view)]), linesOf(await site.table(`${RUN}/rows/`))]).toEqual([
        expected,
        expected,
      ])
      for (const one of [earlier, last]) one?.ledger.close()
    },
  )

  it.for(['a takeover', 'rm'])(
    'drops the Parquet files of a writer that stalled across %s',
    async (what, context) => {
      const [site, history] = [siteOf(context), randomRun(1)]
      for (const [name, value] of Object.entries(site.server.env)) vi.stubEnv(name, value)
      const stale = await Holder.take(site)
      stale.log(history, 60)
      await indexInPasses(stale.ledger, 60)
      let expected: unknown[] = []
      const objects = async () => [
        await site.head(),
        await site.keys(`${RUN}/rows/`),
        await site.keys(`${RUN}/points/`),
      ]
      let replaced: Promise<void> | undefined
      const replace = async (): Promise<void> => {
        const next = await Holder.take(site)
        await indexInPasses(next.ledger, 60)
        if (what === 'rm') await removeRun(new RunStore(next.machine.cache, next.machine.env), RUN)
        else expect(await next.upload(false, true)).toBeUndefined()
        next.ledger.close()
        expected = await objects()
      }
      stale.machine.proxy.before = ({ line }) => /^PUT .*\.parquet/.test(line) && (replaced ??= replace())
      expect(await stale.upload(true)).toBe('FENCED')
      expect(await objects()).not.toEqual(expected)
      await stale.publisher.withdraw()
      expect(await objects()).toEqual(expected)
      stale.ledger.close()
    },
  )
})
