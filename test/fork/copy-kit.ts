/** What copy.test.ts and copy.long.test.ts share. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach } from 'vitest'
import { copyHistory } from '../../lib/fork/index.ts'
import { openLedger, type EntryDraft } from '../../lib/ledger/index.ts'
import type { Origin } from '../../lib/record/index.ts'
import type { MemoryLedger } from '../state/desk.ts'
import { Desk } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

export let dir: string

let instances = 0
export const sender = (rank: number, more: Partial<Origin> = {}): Sender =>
  new Sender(originOf(`${++instances}`.padStart(32, '0'), rank, { worldSize: 1, ...more }))

export function writeParent(...launches: Sender[][]): MemoryLedger {
  const desk = new Desk()
  for (const launch of launches) {
    for (const one of launch) desk.join(one)
    for (const one of launch) desk.take(one).end(one)
    desk.drain()
  }
  const ledger = openLedger(join(dir, 'ledger.sqlite'))
  ledger.append(desk.ledger.list)
  ledger.close()
  return desk.ledger
}

export async function fork(step: number, desk = new Desk()): Promise<Desk> {
  const commit = async (drafts: readonly EntryDraft[]): Promise<void> => desk.commit(drafts)
  const target = { run: 'fork', dir, state: desk.state, clock: () => desk.now, commit }
  await copyHistory(target, { from: dir, step })
  return desk
}

export function registerHooks(): void {
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'rz-fork-'))
  })
  afterEach(() => {
    rmSync(dir, { recursive: true })
  })
}
