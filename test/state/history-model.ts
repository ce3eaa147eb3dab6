/**
 * Jobs that save checkpoints, and the rows that they must end up with: what the ranks had logged at the
 * checkpoint that was loaded, and what they logged since. It shares no code with lib/.
 */
import { sized } from '../setup/tier.ts'
import { Trainer, type Brief } from './resume-desk.ts'

/** Values by metric, step and rank. */
export type Table = Map<string, { metric: string; step: number; values: Map<number, number> }>

export interface Checkpoint {
  /** By rank. */
  states: string[]
  /** The next step to train. */
  step: number
  table: Table
}

/** As in the simulator, CI covers the same ground each time, and the full tier explores. */
export const SEED = sized({ long: 1, full: Date.now() })

export const EPOCH = 7
export const TOKENS = 4096

export const briefsOf = (table: Table): Brief[] =>
  [...table.values()]
    .map(({ metric, step, values }): Brief => {
      const sum = [...values.values()].reduce((a, b) => a + b)
      return [metric, step, sum / values.size, values.size, values.size]
    })
    .sort((a, b) => a[0].localeCompare(b[0]) || a[1] - b[1])

let clock = 1000

/** One launch. Its ranks are in step, except that `stop` lets some run ahead. */
export class Job {
  readonly ranks: Trainer[]
  table: Table
  step: number
  /** Rows that this pass has logged. Any other is replaced as a whole. */
  private own = new Set<string>()
  private value = 0
  /** Restarts at 0 in each launch, as Lightning's count of validation batches does. */
  private validations = 0

  constructor(size: number, table: Table = new Map(), step = 0) {
    clock += 100_000
    this.ranks = Array.from({ length: size }, (_, rank) => new Trainer(rank, size, clock + rank))
    clock += size
    this.table = structuredClone(table)
    this.step = step
    this.value = clock
  }

  /** Batches on all ranks; tokens, epochs and a sparse metric on some. `counter`: also one that restarts. */
  train(steps: number, counter = false): this {
    const [first, last] = [this.ranks[0]!, this.ranks.at(-1)!]
    for (const end = this.step + steps; this.step < end; this.step++) {
      const { step } = this
      if (step % 5 === 0) this.log(first, 'lr', step)
      for (const one of this.ranks) this.log(one, 'loss', step)
      this.log(first, 'speed', TOKENS * (step + 1))
      if ((step + 1) % EPOCH !== 0) continue
      this.log(last, 'val', (step + 1) / EPOCH)
      if (counter) this.log(first, 'val_batch', this.validations++)
    }
    return this
  }

  /** The last rank is a step ahead when the others take their states. */
  save(isAhead = false): Checkpoint {
    const { step, ranks } = this
    const checkpoint = { step, table: structuredClone(this.table), states: [] as string[] }
    const save = (one: Trainer): void => {
      checkpoint.states[one.origin.rank] = this.at(one).save(step)
    }
    save(ranks.at(-1)!)
    if (isAhead && ranks.length > 1) this.at(ranks.at(-1)!).log({ loss: -1 }, step, { time: clock })
    ranks.slice(0, -1).forEach(save)
    return checkpoint
  }

  /** `stateOf`: the state that a rank loads, if any. */
  load(checkpoint: Checkpoint, stateOf: (rank: number) => string | undefined): this {
    for (const one of this.ranks) {
      const state = stateOf(one.origin.rank)
      if (state !== undefined) this.at(one).load(state, 'value')
    }
    return this.goTo(checkpoint)
  }

  goTo({ table, step }: Checkpoint): this {
    Object.assign(this, { table: structuredClone(table), step, own: new Set() })
    return this
  }

  /** Advances the clock of all ranks. */
  at(one: Trainer): Trainer {
    clock += 2
    one.time = clock - 1
    return one
  }

  private log(one: Trainer, metric: string, step: number): void {
    const key = `${metric} ${step}`
    if (!this.own.has(key)) this.table.set(key, { metric, step, values: new Map() })
    this.own.add(key)
    // A multiple of every world size, so that means are exact.
    const value = 12 * ++this.value
    this.table.get(key)!.values.set(one.origin.rank, value)
    this.at(one).log({ [metric]: value }, step, { time: clock })
  }
}
