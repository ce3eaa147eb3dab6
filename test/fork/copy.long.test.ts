/** Interrupted copies, and forks of forks. */
import * as fc from 'fast-check'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { copyHistory } from '../../lib/fork/index.ts'
import { FORK_CHUNK_RECORDS } from '../../lib/fork/limits.ts'
import { openLedger, type EntryDraft, type Ledger } from '../../lib/ledger/index.ts'
import { audit } from '../../lib/query/status/audit.ts'
import { Desk, MemoryLedger } from '../state/desk.ts'
import { briefsOf, Job, SEED } from '../state/history-model.ts'
import { deliver, finalRows, newDesk } from '../state/resume-desk.ts'
import { dir, fork, registerHooks, sender, writeParent } from './copy-kit.ts'

registerHooks()

it('continues a copy that was interrupted after any entry', async () => {
  const ranks = [0, 1].map((rank) => sender(rank, { worldSize: 2 }))
  const steps = FORK_CHUNK_RECORDS / 2 + 10
  for (let step = 0; step < steps; step++) for (const one of ranks) one.log({ loss: step }, step)
  writeParent(ranks)
  const { ledger: whole } = await fork(steps)
  const shapeOf = (ledger: Ledger): unknown[] => {
    const {
      problems,
      backends: [local],
    } = audit(ledger)
    return [problems, local!.delivered, local!.superseded, local!.pending]
  }
  expect(whole.list.filter(({ type }) => type === 'batch')).toHaveLength(3)
  for (let kept = 1; kept < whole.list.length; kept++) {
    const part = new MemoryLedger()
    part.append(whole.list.slice(0, kept))
    const { state } = await fork(steps, new Desk(part))
    expect([state.fork?.state, ...shapeOf(part)], `${kept} entries`).toEqual([
      'complete',
      [],
      2 * steps,
      0,
      0,
    ])
  }
})

describe('a job with several axes', () => {
  let forks = 0
  /** Forks the run of `parent` in a directory of its own. */
  async function forkOf(parent: Desk, step: number, at?: string): Promise<Desk> {
    const from = join(dir, `${++forks}`)
    mkdirSync(from)
    const ledger = openLedger(join(from, 'ledger.sqlite'))
    ledger.append(parent.drain().ledger.list)
    ledger.close()
    const desk = newDesk()
    const commit = async (drafts: readonly EntryDraft[]): Promise<void> => desk.commit(drafts)
    const target = { run: `fork-${forks}`, dir, state: desk.state, clock: () => desk.now, commit }
    await copyHistory(target, { from, step, ...(at && { at }) })
    return desk
  }

  const generation = fc.record({
    size: fc.integer({ min: 1, max: 3 }),
    checkpoint: fc.nat(99),
    by: fc.constantFrom('state', 'step'),
    how: fc.constantFrom('fork', 'rewind'),
    steps: fc.integer({ min: 2, max: 12 }),
  })

  it('has what was logged at the checkpoint, through forks of forks and rewinds in them', async () => {
    const property = fc.property(fc.array(generation, { minLength: 1, maxLength: 4 }), async (all) => {
      let job = new Job(2).train(20)
      let checkpoints = [job.save(), job.train(9).save(true)]
      let desk = deliver(newDesk(), job.train(5).ranks)
      for (const { size, checkpoint, by, how, steps } of all) {
        const at = checkpoint % checkpoints.length
        const loaded = checkpoints[at]!
        const state = by === 'state' ? loaded.states[checkpoint % loaded.states.length] : undefined
        job = new Job(size).goTo(loaded)
        if (how === 'fork') desk = await forkOf(desk, loaded.step, state)
        else if (state === undefined) job.at(job.ranks[0]!).resume(loaded.step - 1)
        else job.load(loaded, () => state)
        checkpoints = [...checkpoints.slice(0, at + 1), job.train(steps).save()]
        deliver(desk, job.train(3).ranks)
      }
      expect(finalRows(desk)).toEqual(briefsOf(job.table))
    })
    await fc.assert(property, { numRuns: 60, seed: SEED })
  })
})
