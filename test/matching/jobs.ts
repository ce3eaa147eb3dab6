/** Training loops whose calls have known batches, and how well a choice of steps keeps those apart. */
import { nextStep, Steps, take } from '../../lib/logger/steps.ts'
import { Random } from '../sim/random.ts'

export const RANKS = 3
const [EPOCHS, BATCHES] = [4, 12]

export interface Call {
  values: Record<string, number>
  /** Calls of different ranks belong in one row if this is equal. */
  batch: string
  tick: number
  /** Its step on its own rank. */
  step: number
  placement: 'named' | 'pinned' | 'counted'
}

export interface Trainer {
  rank: number
  isFirst: boolean
  log(names: string, batch: number | string, step?: number): void
  /** An optimizer step that all ranks take together. */
  update(): void
  leaveJoin(): void
  continueAt(step: number): void
  /** The same on every rank, for the same keys. */
  chance(share: number, ...keys: number[]): boolean
}

export type Job = (t: Trainer) => void

interface Parts {
  start?: Job
  batch?: (t: Trainer, i: number) => void
  epoch?: (t: Trainer, epoch: number) => void
  /** Batches per epoch, under `join()`. */
  shard?: (t: Trainer) => number
}

const train = (t: Trainer, i: number, names = 'loss'): void => {
  t.update()
  t.log(names, i)
}

const loop =
  ({ start, batch = train, epoch, shard }: Parts): Job =>
  (t) => {
    start?.(t)
    for (let e = 0; e < EPOCHS; e++) {
      for (let b = 0; b < (shard?.(t) ?? BATCHES); b++) batch(t, e * BATCHES + b)
      if (shard) t.leaveJoin()
      epoch?.(t, e)
    }
  }

const when = (is: boolean, t: Trainer, names: string, batch: number | string): void => {
  if (is) t.log(names, batch)
}
const times = (count: number, t: Trainer, names: string, batch: string): void => {
  for (let n = 0; n < count; n++) t.log(names, `${batch}.${n}`)
}
const evaluate = (t: Trainer, e: number): void => when(t.isFirst, t, 'val', `e${e}`)
const logging = (names: (t: Trainer, i: number) => string) => (t: Trainer, i: number) =>
  train(t, i, names(t, i))
const after = (more: (t: Trainer, i: number) => void) => (t: Trainer, i: number) => {
  train(t, i)
  more(t, i)
}
const updated = (log: (t: Trainer, i: number) => void) => (t: Trainer, i: number) => {
  t.update()
  log(t, i)
}
const isLast = (t: Trainer): boolean => t.rank === RANKS - 1
const withEpoch = logging(() => 'epoch loss')
const initialLoss: Job = (t) => when(t.isFirst, t, 'loss', 'initial')

/** The rule was designed on these. */
export const KNOWN_JOBS: Record<string, Job> = {
  'equal calls': loop({}),
  'only rank 0 logs': loop({ batch: updated((t, i) => when(t.isFirst, t, 'loss', i)), epoch: evaluate }),
  'only the last rank logs loss': loop({
    batch: updated((t, i) => when(isLast(t), t, 'loss', i)),
    epoch: evaluate,
  }),
  'one evaluation': loop({ epoch: evaluate }),
  'an image': loop({ epoch: (t, e) => when(t.isFirst, t, '', e) }),
  'an initial value': loop({ start: (t) => evaluate(t, -1) }),
  'more keys on rank 0': loop({ batch: logging((t) => (t.isFirst ? 'loss lr' : 'loss')), epoch: evaluate }),
  'a key that rank 0 never logs': loop({
    batch: logging((t) => (t.isFirst ? 'loss' : 'loss wait')),
    epoch: evaluate,
  }),
  'a key with the rank in its name': loop({ batch: logging((t) => `loss gpu${t.rank}`), epoch: evaluate }),
  'evaluation batches': loop({ epoch: (t, e) => times(t.isFirst ? 3 : 0, t, 'val', `e${e}`) }),
  'evaluation with epoch': loop({
    batch: withEpoch,
    epoch: (t, e) => when(t.isFirst, t, 'epoch val', `e${e}`),
  }),
  'epoch in every call': loop({
    batch: withEpoch,
    epoch: (t, e) => {
      t.log('epoch acc', `a${e}`)
      when(t.isFirst, t, 'epoch best', `e${e}`)
      when(t.isFirst, t, 'epoch', `x${e}`)
    },
  }),
  'lr in a call of its own': loop({
    batch: updated((t, i) => {
      when(t.isFirst, t, 'lr', i)
      t.log('loss', i)
    }),
  }),
  'evaluation before the log call': loop({
    batch: updated((t, i) => {
      if (i % 10 === 9) evaluate(t, i)
      t.log('loss', i)
    }),
  }),
  'each node leader logs more': loop({ epoch: (t, e) => when(t.rank !== 1, t, 'disk', `e${e}`) }),
  'only rank 1 logs more': loop({ epoch: (t, e) => when(t.rank === 1, t, 'val', `e${e}`) }),
  'optional key, same batches': loop({
    batch: logging((_, i) => (i % 5 ? 'loss' : 'loss norm')),
    epoch: evaluate,
  }),
  'optional key, any batches': loop({
    batch: logging((t, i) => (t.chance(0.3, t.rank, i) ? 'loss reward' : 'loss')),
  }),
  'two optional keys': loop({
    batch: logging(
      (t, i) => `loss${t.chance(0.3, t.rank, i) ? ' x' : ''}${t.chance(0.3, t.rank, i, 1) ? ' y' : ''}`,
    ),
    epoch: evaluate,
  }),
  'RL, rare episodes': loop({ batch: after((t, i) => when(t.chance(0.25, t.rank, i), t, 'reward', i)) }),
  'RL, many episodes per update': loop({
    batch: (t, i) => {
      for (let k = 0; k < 5; k++) when(k < 2 || t.chance(0.5, t.rank, i, k), t, 'reward', i)
      train(t, i)
    },
  }),
  'pipeline stages': loop({
    batch: (t, i) => {
      train(t, i, t.isFirst ? 'lr' : 'loss')
      when(t.rank === 1 && i % 10 === 0, t, 'val', i)
    },
  }),
  'pipeline with a common key': loop({
    batch: logging((t) => (isLast(t) ? 'step loss' : 'step time')),
    epoch: evaluate,
  }),
  'ranks take turns': loop({ batch: updated((t, i) => when(i % RANKS === t.rank, t, 'loss', i)) }),
  'join(), rank 0 has more': loop({
    shard: (t) => (t.isFirst ? BATCHES : BATCHES - 1),
    epoch: (t, e) => t.log('mean', `e${e}`),
  }),
  'join(), rank 0 has fewer': loop({ shard: (t) => (t.isFirst ? BATCHES - 2 : BATCHES) }),
  'join(), epochs only': loop({
    shard: (t) => (t.isFirst ? BATCHES : BATCHES - 1),
    batch: (t) => t.update(),
    epoch: (t, e) => {
      t.log('mean', `e${e}`)
      evaluate(t, e)
    },
  }),
  'unequal evaluation shards': loop({ epoch: (t, e) => times(t.isFirst ? 3 : 2, t, 'val', `e${e}`) }),
  'gradient accumulation': loop({
    batch: (t, i) => {
      if (i % 4 === 3) t.update()
      t.log('loss', i)
      when(i % 4 === 3 && t.isFirst, t, 'lr', i)
    },
  }),
  'every n steps': loop({ batch: updated((t, i) => when(i % 4 === 0, t, 'loss', i)), epoch: evaluate }),
  'rank 0 logs more often': loop({ batch: updated((t, i) => when(t.isFirst || i % 4 === 0, t, 'loss', i)) }),
  GAN: loop({
    batch: (t, i) => {
      train(t, i, 'd')
      if (i % 3 === 2) train(t, i, 'g')
    },
    epoch: (t, e) => when(t.isFirst, t, '', e),
  }),
  'one call per name, any order': loop({
    batch: updated((t, i) => (t.rank % 2 ? ['b', 'a'] : ['a', 'b']).forEach((name) => t.log(name, i))),
    epoch: evaluate,
  }),
  'per epoch': loop({
    batch: (t) => t.update(),
    epoch: (t, e) => {
      t.log('loss', e)
      evaluate(t, e)
    },
  }),
  'initial loss': loop({ start: initialLoss }),
  'initial loss, log before backward': loop({
    start: initialLoss,
    batch: (t, i) => {
      t.log('loss', i)
      t.update()
    },
  }),
  'a rank skips a NaN': loop({ batch: updated((t, i) => when(t.rank !== 1 || i !== 7, t, 'loss', i)) }),
  'rank 1 dies': loop({
    batch: (t, i) => (i < 30 ? train(t, i) : when(t.rank !== 1, t, 'loss', i)),
    epoch: evaluate,
  }),
  'rank 0 dies': loop({
    batch: (t, i) => (i < 30 ? train(t, i) : when(!t.isFirst, t, 'loss', i)),
    epoch: (t, e) => when(t.isFirst && e < 2, t, 'val', `e${e}`),
  }),
  'resume with an evaluation': loop({
    start: (t) => {
      t.continueAt(100)
      evaluate(t, -1)
    },
    epoch: evaluate,
  }),
  'step on loss, none on rewards': loop({
    batch: updated((t, i) => {
      t.log('loss', i, i)
      when(t.chance(0.25, t.rank, i), t, 'reward', i)
    }),
  }),
  'epoch alone and in every call': loop({
    batch: withEpoch,
    epoch: (t, e) => {
      t.log('epoch', `x${e}`)
      when(t.isFirst, t, 'epoch val', `e${e}`)
    },
  }),
  'last stage has loss, rank 0 only epoch': loop({
    batch: updated((t, i) => {
      when(isLast(t), t, 'epoch loss', i)
      when(t.isFirst && i % BATCHES === 0, t, 'epoch', i)
    }),
  }),
  'last stage has loss, rank 0 many val': loop({
    batch: updated((t, i) => when(isLast(t), t, 'epoch loss', i)),
    epoch: (t, e) => times(t.isFirst ? 8 : 0, t, 'epoch val', `e${e}`),
  }),
  'other extra keys on each rank': loop({
    batch: logging((t) => (t.isFirst ? 'loss lr' : 'loss wait')),
    epoch: evaluate,
  }),
}

const taskOf = (t: Trainer, i: number): string =>
  t.chance(0.6, t.rank, i) ? 'a' : t.chance(0.5, t.rank, i, 1) ? 'b' : 'c'

export const FURTHER_JOBS: Record<string, Job> = {
  // Local optimizer steps are no ticks.
  'federated rounds': loop({
    batch: (t, round) => {
      t.log('local_loss', round)
      when(t.isFirst, t, 'global_acc', round)
    },
  }),
  'federated rounds, one call per round': loop({
    batch: (t, round) => t.log('local_loss local_steps', round),
  }),
  'independent folds': loop({ batch: (t, i) => t.log('loss', i), epoch: (t, e) => t.log('val', `e${e}`) }),
  'independent folds that stop early': loop({
    batch: (t, i) => when(i < [30, 48, 40][t.rank]!, t, 'loss', i),
  }),
  'independent folds with their own names': loop({
    batch: (t, i) => when(i < 30 + 5 * t.rank, t, `fold${t.rank}/loss`, i),
  }),
  'a thread that logs': loop({ batch: after((t, i) => when((i + t.rank) % 5 === 0, t, 'memory', i)) }),
  'a thread on rank 0 only': loop({
    batch: after((t, i) => when(t.isFirst && t.chance(0.3, i), t, 'memory', i)),
  }),
  'tasks share loss': loop({ batch: logging((t, i) => `loss ${taskOf(t, i)}`) }),
  'tasks share loss, with accumulation': loop({
    batch: (t, i) => {
      t.log(`loss ${taskOf(t, i)}`, i)
      if (i % 4 === 3) t.update()
    },
  }),
  'tasks share loss, with an evaluation': loop({
    batch: logging((t, i) => `loss ${taskOf(t, i)}`),
    epoch: evaluate,
  }),
  'tasks share no name': loop({ batch: logging(taskOf) }),
  'RL with an evaluation': loop({
    batch: after((t, i) => when(t.chance(0.25, t.rank, i), t, 'reward', i)),
    epoch: evaluate,
  }),
  'RL, rewards with the epoch': loop({
    batch: (t, i) => {
      withEpoch(t, i)
      when(t.chance(0.25, t.rank, i), t, 'epoch reward', i)
    },
  }),
  'RL, two episodes at once on one rank': loop({
    batch: after((t, i) =>
      times(t.rank === 1 && i % 8 === 2 ? 2 : t.isFirst && i % 8 === 6 ? 1 : 0, t, 'reward', `${i}`),
    ),
  }),
  'RL, a reward before the first loss': loop({
    batch: updated((t, i) => {
      when(i % 9 === 3 * ((t.rank + 2) % 3), t, 'reward', i)
      t.log('loss', i)
    }),
  }),
  'rank 1 has the larger evaluation shard': loop({
    epoch: (t, e) => times(t.rank === 1 ? 3 : 2, t, 'val', `e${e}`),
  }),
  'a long evaluation on all ranks, and a score on rank 0': loop({
    epoch: (t, e) => {
      times(30, t, 'val_loss', `e${e}`)
      evaluate(t, e)
    },
  }),
  'two phases with other names': loop({
    batch: logging((_, i) => (i < 30 ? 'pretrain' : 'finetune')),
    epoch: evaluate,
  }),
  'a new name in each epoch': loop({
    epoch: (t, e) => {
      evaluate(t, e)
      t.log(`acc${e}`, `e${e}`)
    },
  }),
  'forty layers in calls of their own': loop({
    batch: after((t, i) => {
      for (let layer = 0; layer < 40 && i % 6 === 0; layer++) t.log(`norm${layer}`, i)
    }),
    epoch: evaluate,
  }),
  'many optional classes': loop({
    batch: logging((t, i) =>
      ['loss', ...[0, 1, 2, 3, 4, 5].filter((c) => t.chance(0.3, t.rank, i, c))].join(' class'),
    ),
    epoch: evaluate,
  }),
  'a rank skips a call beside loss': loop({
    batch: after((t, i) => when(i % 20 !== 7 + t.rank, t, 'norm', i)),
  }),
  'only rank 0 skips a call beside loss': loop({
    batch: after((t, i) => when(!t.isFirst || i !== 7, t, 'norm', i)),
  }),
  'unequal evaluation shards before the log call': loop({
    batch: updated((t, i) => {
      times(i % 12 === 11 ? 3 - t.rank : 0, t, 'val', `e${i}`)
      t.log('loss', i)
    }),
  }),
  'RL, up to three episodes per update': loop({
    batch: (t, i) => {
      for (let k = 0; k < 3; k++) when(t.chance(0.5, t.rank, i, k), t, 'reward', i)
      train(t, i)
    },
  }),
  "an epoch's call with more names": loop({ epoch: (t, e) => when(t.isFirst, t, 'loss val', `e${e}`) }),
  "an epoch's call with more names, log before backward": loop({
    batch: (t, i) => {
      t.log('loss', i)
      t.update()
    },
    epoch: (t, e) => when(t.isFirst, t, 'loss val', `e${e}`),
  }),
  "a validation in the batch's call": loop({
    batch: logging((t, i) => (t.isFirst && i % BATCHES === BATCHES - 1 ? 'loss val' : 'loss')),
  }),
  'one named step, then none': loop({ start: (t) => t.log('size', 'start', 0), epoch: evaluate }),
  'rank 0 dies before any evaluation': loop({
    batch: (t, i) => (i < 30 ? train(t, i) : when(!t.isFirst, t, 'loss', i)),
  }),
}

export type Numbering = 'rankzero' | 'wandb'

/** The calls of each rank, with the steps that its client counts. */
export function callsOf(job: Job, numbering: Numbering, seed = 0): Call[][] {
  return Array.from({ length: RANKS }, (_, rank) => {
    const calls: Call[] = []
    const steps = new Steps()
    let [tick, current, named, epoch] = [0, numbering === 'wandb' ? 0 : -1, -1, 0]
    const stepFor = (names: string[], given?: number): number => {
      if (given === undefined && numbering === 'wandb') return current++
      if (given === undefined) return (current = nextStep(steps.someOf(names), current))
      take(steps.someOf(names), given)
      return (current = named = given)
    }
    job({
      rank,
      isFirst: rank === 0,
      update: () => void (tick += 1),
      leaveJoin: () => void (tick = (Math.floor(tick / 2 ** 26) + 1) * 2 ** 26),
      continueAt: (step) => void (current = step),
      chance: (share, ...keys) =>
        new Random(
          keys.reduce((sum, key) => 131 * sum + key + 1, seed),
          1,
        ).next() < share,
      log(text, batch, given) {
        const names = text === '' ? [] : text.split(' ')
        // Only wandb counts a call that has nothing but media.
        if (names.length === 0 && numbering === 'rankzero') return
        const step = stepFor(names, given)
        if (typeof batch === 'number') epoch = Math.floor(batch / BATCHES)
        const valueOf = (name: string): number => (name === 'epoch' ? epoch : calls.length + rank / 4)
        const values = Object.fromEntries(names.map((name) => [name, valueOf(name)]))
        const placement = given !== undefined ? 'named' : step === named ? 'pinned' : 'counted'
        if (names.length > 0) calls.push({ values, batch: String(batch), tick, step, placement })
      },
    })
    return calls
  })
}

export interface Score {
  /** Rows with every rank's value of one batch, rows with only some of them, and other rows. */
  right: number
  partial: number
  wrong: number
  /** Values that are in no row, also because a later one has replaced them. */
  missing: number
}

/** @param steps For each call of each rank; null if it is in no row. */
export function scoreOf(ranks: Call[][], steps: (number | null)[][]): Score {
  const rows = new Map<string, Map<number, string>>()
  const loggedBy = new Map<string, Set<number>>()
  const firstRank = new Map<string, number>()
  let values = 0
  for (const [rank, calls] of ranks.entries()) {
    for (const [i, { batch, values: all }] of calls.entries()) {
      for (const name of Object.keys(all)) {
        const step = steps[rank]![i] ?? null
        values += Number(name !== 'epoch')
        if (!firstRank.has(name)) firstRank.set(name, rank)
        loggedBy.set(`${name} ${batch}`, (loggedBy.get(`${name} ${batch}`) ?? new Set<number>()).add(rank))
        const row = rows.get(`${name} ${step}`) ?? new Map<number, string>()
        if (step !== null) rows.set(`${name} ${step}`, row.set(rank, batch))
      }
    }
  }
  const score = { right: 0, partial: 0, wrong: 0, missing: values }
  for (const [key, row] of rows) {
    const [name = ''] = key.split(' ')
    const batches = new Set(row.values())
    const all = loggedBy.get(`${name} ${[...batches][0]}`)!
    // A batch of the lowest rank's curve must not show again in another row. A batch has several rewards.
    const isCopy = !row.has(firstRank.get(name)!) && all.has(firstRank.get(name)!)
    const isFurtherReward = name === 'reward'
    score[
      batches.size > 1 || (isCopy && !isFurtherReward) ? 'wrong' : row.size === all.size ? 'right' : 'partial'
    ]++
    if (name !== 'epoch') score.missing -= row.size
  }
  return score
}
