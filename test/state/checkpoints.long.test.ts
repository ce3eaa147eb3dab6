/** Rewinds to a state and to a bare step. */
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { histogramsOf } from '../../lib/query/counts.ts'
import { gapsOf } from '../../lib/query/status/gaps.ts'
import { histogramOf } from '../../lib/record/histogram.ts'
import { Kind } from '../../lib/record/index.ts'
import { continuationsOf } from '../../lib/state/rewinds/continuations.ts'
import { rewindViews } from '../../lib/state/membership/launch-views.ts'
import type { CutBody } from '../../lib/state/types.ts'
import { rounds } from '../setup/tier.ts'
import type { Desk } from './desk.ts'
import { briefsOf, EPOCH, Job, SEED, TOKENS, type Checkpoint } from './history-model.ts'
import { deliver, finalRows, launchOf, newDesk, recompute, Trainer } from './resume-desk.ts'

const loss = (value: number) => (): Record<string, number> => ({ loss: value })

const stepsOf = (desk: Desk, name: string): number[] =>
  finalRows(desk).flatMap(([metric, step]) => (metric === name ? [step] : []))

const upTo = (last: number, first = 0): number[] =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i)

const lastLine = ({ ledger }: Desk): string | undefined =>
  (ledger.list.findLast((one) => one.type === 'note' && one.kind === 'cut') as { body: CutBody }).body.cut
    .line

describe('a job with checkpoints, several axes and changing world sizes', () => {
  const stint = fc.record({
    checkpoint: fc.nat(99),
    saver: fc.nat(3),
    callers: fc.constantFrom('one', 'all', 'own'),
    before: fc.integer({ min: 2, max: 12 }),
    after: fc.integer({ min: 2, max: 12 }),
    isAhead: fc.boolean(),
  })
  const launch = fc.record({
    size: fc.integer({ min: 1, max: 3 }),
    stints: fc.array(stint, { minLength: 1, maxLength: 2 }),
  })
  type Launch = typeof launch extends fc.Arbitrary<infer One> ? One : never

  /** Any earlier checkpoint may be loaded, also one that a rewind has left behind. */
  function play(launches: Launch[]): Job[] {
    const checkpoints: Checkpoint[] = []
    return launches.map(({ size, stints }) => {
      const job = new Job(size)
      for (const { checkpoint, saver, callers, before, after, isAhead } of stints) {
        const loaded = checkpoints[checkpoint % checkpoints.length]
        // Within a launch, a rank that does not load shows that it has gone back only by a lower step.
        const isVisible = job.step === 0 || (loaded?.step ?? 0) < job.step - 1
        const stateOf = (rank: number): string | undefined =>
          callers === 'one' && isVisible && rank > 0
            ? undefined
            : loaded!.states[(callers === 'own' ? rank : saver) % loaded!.states.length]
        if (loaded !== undefined) job.load(loaded, stateOf)
        checkpoints.push(job.train(before, stints.length === 1).save(isAhead))
        job.train(after, stints.length === 1)
      }
      return job
    })
  }

  test('has what the ranks had logged at the checkpoint, in any order of arrival', async () => {
    const jobs = fc.array(launch, { minLength: 1, maxLength: 4 })
    await fc.assert(
      fc.property(
        jobs,
        fc.boolean(),
        fc.iterator(fc.nat(255), { minLength: Infinity }),
        (launches, isInTurn, random) => {
          const choose = (n: number): number => (random.next().value as number) % n
          const all = play(launches)
          // No entry is stored before its records were logged.
          const desk = Object.assign(newDesk(), { now: all.at(-1)!.ranks[0]!.time + 1000 })
          for (const open of isInTurn
            ? all.map(({ ranks }) => [...ranks])
            : [all.flatMap(({ ranks }) => ranks)]) {
            while (open.length > 0) {
              const at = choose(open.length)
              const one = open[at]!
              const acked = desk.join(one).state.acked(one.instance)
              if (acked < one.seq) desk.take(one, Math.min(one.seq, acked + 1 + choose(25)))
              else desk.end(open.splice(at, 1)[0]!)
              if (choose(3) === 0) desk.decide()
              if (choose(12) === 0) recompute(desk)
            }
          }
          expect(finalRows(desk)).toEqual(briefsOf(all.at(-1)!.table))
        },
      ),
      { numRuns: rounds(200), seed: SEED },
    )
  })

  test('a bare step gives the same, without a state', async () => {
    const step = fc.integer({ min: 12, max: 59 })
    await fc.assert(
      fc.property(
        step,
        fc.integer({ min: 1, max: 3 }),
        fc.integer({ min: 1, max: 3 }),
        (at, before, after) => {
          const first = new Job(before)
          const checkpoint = first.train(at).save()
          const desk = deliver(newDesk(), first.train(64 - at).ranks)
          const second = new Job(after).goTo(checkpoint)
          second.at(second.ranks[0]!).resume(at - 1)
          expect(finalRows(deliver(desk, second.train(3).ranks))).toEqual(briefsOf(second.table))
        },
      ),
      { numRuns: rounds(100), seed: SEED },
    )
  })
})

describe('load_state_dict()', () => {
  test('keeps the values that were still on a device', () => {
    const one = new Trainer(0, 1, 1000).train(0, 2, loss(1))
    const state = one.save(4, [[3, ['loss']]])
    const desk = deliver(newDesk(), [one.train(3, 9, loss(1))])
    expect(stepsOf(deliver(desk, [new Trainer(0, 1, 9000).load(state)]), 'loss')).toEqual(upTo(3))
  })

  test('cuts a slow rank at the step of the caller, and what only that rank logs at the time', () => {
    const [fast, slow] = launchOf(2, 1000) as [Trainer, Trainer]
    slow.train(0, 1, () => ({ loss: 1, own: 1 }))
    const state = fast.train(0, 5, loss(1)).save()
    slow.time = 2000
    const desk = deliver(newDesk(), [fast, slow.train(2, 9, () => ({ loss: 1, own: 1 }))])
    deliver(desk, [new Trainer(0, 1, 9000).load(state)])
    expect([stepsOf(desk, 'loss'), stepsOf(desk, 'own')]).toEqual([upTo(5), [0, 1]])
  })

  test('on a slow rank discards nothing that the others have logged since', () => {
    const first = new Trainer(0, 1, 1000).train(0, 3, loss(1))
    const state = first.save()
    const [fast, slow] = launchOf(2, 9000) as [Trainer, Trainer]
    fast.load(state).train(4, 8, loss(2))
    slow.time = 9500
    const desk = deliver(deliver(newDesk(), [first.train(4, 20, loss(1))]), [fast, slow.load(state)])
    expect(stepsOf(desk, 'loss')).toEqual(upTo(8))
    expect(rewindViews(desk.state.timeline).rewinds).toHaveLength(1)
  })

  test.each([
    { trains: 'loss', saves: true, kept: upTo(3) },
    { trains: 'loss', saves: false, kept: upTo(9) },
    { trains: 'norm', saves: true, kept: upTo(9) },
  ])(
    'takes $trains alone for training if it is the oldest metric (saves: $saves)',
    ({ trains, saves, kept }) => {
      const both = () => ({ loss: 1, norm: 1 })
      const first = new Trainer(0, 1, 1000).train(0, 3, both)
      const state = first.save()
      const second = new Trainer(0, 1, 9000).load(state, 'value').train(4, 5, () => ({ [trains]: 2 }))
      if (saves) second.save()
      const desk = deliver(deliver(newDesk(), [first.train(4, 9, both)]), [second])
      expect(stepsOf(desk, trains === 'loss' ? 'norm' : 'loss')).toEqual(kept)
    },
  )

  test('does not wait for a metric that a slow rank logged on its way to the checkpoint', () => {
    const [slow, fast] = launchOf(2, 1000) as [Trainer, Trainer]
    const state = fast.train(0, 5, loss(1)).save(6)
    slow.time = 2000
    slow.train(0, 3, () => ({ warmup: 1 })).train(0, 9, loss(1))
    const second = new Trainer(0, 1, 9000).load(state, 'value').train(6, 7, loss(2))
    const desk = deliver(deliver(newDesk(), [slow, fast.train(6, 9, loss(1))]), [second])
    expect(stepsOf(desk, 'loss')).toEqual(upTo(7))
  })

  test('cuts by time if the record of the state was lost', () => {
    const one = new Trainer(0, 1, 1000).train(0, 5, loss(1))
    const { seq } = one
    const state = one.train(6, 7, loss(1)).save()
    const desk = newDesk().join(one).take(one, seq).end(one, { seq, logged: 6, estimated: true })
    deliver(desk, [new Trainer(0, 1, 99_000).load(state).train(8, 8, loss(2))])
    expect(rewindViews(desk.state.timeline).rewinds).toHaveLength(1)
    expect(stepsOf(desk, 'loss')).toEqual([...upTo(5), 8])
  })

  test('discards the histograms and images after the moment, whatever their steps count', () => {
    const show = (one: Trainer, step: number): Trainer =>
      one
        .say(Kind.counts, { name: 'w', step, histogram: histogramOf([step]) }, ++one.time)
        .say(Kind.asset, { name: 'x', type: 'image', step: 1000 * step, uri: `s3://${step}` }, ++one.time)
    const one = show(show(new Trainer(0, 1, 1000).train(0, 50, loss(1)), 1), 2)
    const state = one.save()
    show(one.train(51, 52, loss(1)), 3)
    const desk = deliver(deliver(newDesk(), [one]), [new Trainer(0, 1, 9000).load(state)])
    expect([...histogramsOf(desk.ledger)].map(({ step }) => step)).toEqual([1, 2])
    const { newest } = desk.state.runMetadata.view(desk.state.timeline).assets
    expect(newest.map(({ step }) => step)).toEqual([1000, 2000])
  })

  test.each([
    ['another run', () => new Trainer(0, 1, 500).save(2)],
    ['role default', (trainer: Trainer) => trainer.save(2)],
  ])('with a state of %s changes nothing, and says so', (whose, stateOf) => {
    const trainer = new Trainer(0, 1, 1000).train(0, 1, loss(1))
    const state = stateOf(trainer)
    const desk = deliver(newDesk(), [trainer.train(2, 5, loss(1))])
    const more = whose === 'another run' ? {} : { jobRole: 'eval' }
    deliver(desk, [new Trainer(0, 1, 9000, more).load(state)])
    expect(lastLine(desk)).toContain(`a state of ${whose}, so this history is unchanged`)
    expect([stepsOf(desk, 'loss'), rewindViews(desk.state.timeline).rewinds]).toEqual([upTo(5), undefined])
  })
})

describe('a bare step', () => {
  const rewound = (first: readonly Trainer[], step: number): Desk =>
    deliver(deliver(newDesk(), first), [new Trainer(0, 1, 1e12).resume(step)])

  test('that is also an epoch keeps the most data, and says where each axis was cut', () => {
    const desk = rewound(new Job(1).train(10 * EPOCH).ranks, 4)
    expect([stepsOf(desk, 'val'), stepsOf(desk, 'loss')]).toEqual([upTo(4, 1), upTo(4 * EPOCH - 1)])
    expect(lastLine(desk)).toMatch(
      /step 4 was taken as a step of val\..* 1 more up to step 27; speed .*state_dict/,
    )
  })

  test.each([69, 70, 75, 4100])('at or past the end, %i, is not taken for a token count', (step) => {
    const job = new Job(1).train(70)
    expect(finalRows(rewound(job.ranks, step))).toEqual(briefsOf(job.table))
  })

  test('can be a token count', () => {
    const desk = rewound(new Job(1).train(70).ranks, 30 * TOKENS)
    expect([stepsOf(desk, 'speed').length, stepsOf(desk, 'val')]).toEqual([30, upTo(4, 1)])
  })

  test('applies to metrics that stopped early, came late or are logged by different ranks', () => {
    const [zero, one] = launchOf(2, 1000) as [Trainer, Trainer]
    zero.train(0, 20, () => ({ warmup: 1, loss: 1 })).train(21, 99, loss(1))
    for (const step of [0, 10, 50, 90]) zero.train(step, step, () => ({ late: 1 }))
    one.time = 5000
    const desk = rewound([zero, one.train(0, 99, () => ({ other: 1 }))], 12)
    const steps = ['warmup', 'loss', 'other', 'late'].map((name) => stepsOf(desk, name))
    expect(steps).toEqual([upTo(12), upTo(12), upTo(12), [0, 10]])
    expect(lastLine(desk)).toBe(
      'rewound to step 12, and discarded steps 13 to 20 of warmup; steps 13 to 99 of loss and 1 more; ' +
        'steps 50 to 90 of late. To undo this once the run has ended: rankzero undo-rewind RUN',
    )
  })

  test('and last_step ignore the automatic metrics, which go back to the same moment', () => {
    const one = new Trainer(0, 1, 1000)
    for (const epoch of upTo(5)) {
      one.train(40 * epoch, 40 * epoch + 39, () => ({ 'torch/lr': 1 })).train(epoch, epoch, loss(1))
    }
    const desk = deliver(newDesk(), [one])
    expect(continuationsOf(desk.state)).toMatchObject({
      lastSteps: [{ step: 5 }],
      continuations: [{ optimizerSteps: 240 }],
    })
    deliver(desk, [new Trainer(0, 1, 9000).resume(2)])
    expect([stepsOf(desk, 'loss'), stepsOf(desk, 'torch/lr')]).toEqual([upTo(2), upTo(119)])
  })
})

test.each(['step', 'state'])('scores of checkpoints that a %s discards are neither last nor best', (by) => {
  const first = new Trainer(0, 1, 1000).train(0, 49, loss(1))
  // Its last call was for epoch 3.
  const state = first.save(4)
  const desk = deliver(newDesk(), [first.train(50, 99, loss(1))])
  desk.note('session', { state: 'ended' })
  const evaluate = (startedAt: number, steps: number[]): Trainer =>
    steps.reduce(
      (one, step) => one.train(step, step, () => ({ score: step })),
      new Trainer(0, 1, startedAt, { jobRole: 'eval' }).say(Kind.define, { metric: 'score', best: 'max' }),
    )
  const score = (): unknown => recompute(desk.drain()).state.metrics(2)[1]
  deliver(desk, [evaluate(2000, [40, 90])])
  const second = new Trainer(0, 1, 3000)
  deliver(desk, [(by === 'step' ? second.resume(50) : second.load(state)).train(50, 95, loss(2))])
  expect(lastLine(desk)).toContain('role eval has values of score after step 50')
  expect(score()).toMatchObject({ step: 40, best: { step: 40 } })
  deliver(desk, [evaluate(4000, [90])])
  expect(score()).toMatchObject({ step: 90, best: { step: 90 } })
})

describe('a checkpoint of several ranks', () => {
  const val = (one: Trainer, time: number, step: number): Trainer =>
    Object.assign(one, { time }).train(step, step, () => ({ val: 1 }))
  const loaded = (ranks: Trainer[], ...states: string[]): Desk => {
    const next = launchOf(states.length, 90_000).map((one, rank) => one.load(states[rank]!))
    return deliver(deliver(newDesk(), ranks), next)
  }

  test('is complete at the last call with its number of optimizer steps', () => {
    const [zero, one] = launchOf(2, 1000) as [Trainer, Trainer]
    const state = one.train(0, 4, loss(1)).save(5, [], 5)
    one.train(4, 4, () => ({ seconds: 1 }))
    val(zero, 2000, 4).save(5, [], 5)
    val(zero, 3000, 9).save(10, [], 10)
    expect(stepsOf(loaded([zero, one], state), 'val')).toEqual([4])
  })

  test('keeps what any loaded state keeps, also of an earlier launch', () => {
    const first = new Trainer(0, 1, 1000).train(0, 2, loss(1))
    const [early, late] = [first.save(), first.train(3, 8, loss(1)).save()]
    const second = new Trainer(0, 1, 50_000).load(early).train(3, 4, loss(2))
    const newest = second.save()
    const desk = deliver(deliver(newDesk(), [first.train(9, 12, loss(1))]), [second.train(5, 20, loss(2))])
    const [zero, one] = launchOf(2, 90_000) as [Trainer, Trainer]
    const rows = finalRows(deliver(desk, [zero.load(late), one.load(newest)]))
    expect(rows.map(([, , value]) => value)).toEqual([1, 1, 1, 2, 2, 1, 1, 1, 1])
  })

  test("a process's later load replaces its earlier one, unless it is of another run", () => {
    const first = new Trainer(0, 1, 1000).train(0, 2, loss(1))
    const [early, late] = [first.save(), first.train(3, 8, loss(1)).save()]
    const second = new Trainer(0, 1, 50_000)
      .load(late)
      .load(early)
      .load(new Trainer(0, 1, 1).save())
    expect(stepsOf(deliver(deliver(newDesk(), [first]), [second]), 'loss')).toEqual(upTo(2))
  })

  test('keeps the histograms of other ranks that began before it', () => {
    const [zero, one] = launchOf(2, 1000) as [Trainer, Trainer]
    const show = (who: Trainer, time: number, step: number): Trainer =>
      Object.assign(who, { time }).say(Kind.counts, { name: 'w', step, histogram: histogramOf([step]) }, time)
    const state = Object.assign(show(zero, 1100, 2), { time: 2000 }).save()
    show(show(one, 1500, 7), 3000, 9)
    expect([...histogramsOf(loaded([zero, one], state).ledger)].map(({ step }) => step)).toEqual([2, 7])
  })

  test('whose last records were lost with their node leaves a gap', () => {
    const one = new Trainer(0, 1, 1000).train(0, 5, loss(1))
    const { seq } = one
    const state = one.train(6, 7, loss(1)).save()
    const desk = newDesk().join(one).take(one, seq).end(one, { seq, logged: 6, estimated: true })
    deliver(desk, [new Trainer(0, 1, 99_000).load(state)])
    expect(gapsOf(desk.state)).toEqual([expect.stringContaining('lacks the last records of host n0')])
    expect(gapsOf(desk.take(one).end(one).resolve().state)).toEqual([])
  })
})

test('a job follows the one that it has recorded, although its clock is behind', () => {
  const ranks = launchOf(2, 3_600_000).map((one) => one.train(0, 9, loss(1)))
  const follows = { jobs: 1, processes: 2 }
  const next = [0, 1].map((rank) => new Trainer(rank, 2, 1000, { follows }).train(5, 6, loss(2)))
  const rows = finalRows(deliver(deliver(newDesk(), ranks), next))
  expect(rows.map(([, , value]) => value)).toEqual([1, 1, 1, 1, 1, 2, 2])
})

test('the metrics of pool workers are not scores of checkpoints', () => {
  const desk = deliver(newDesk(), [new Trainer(0, 1, 1000).train(0, 99, loss(1))])
  desk.note('session', { state: 'ended' })
  deliver(desk, [
    new Trainer(0, 1, 2000, { jobRole: 'actor', pool: true }).train(0, 90, () => ({ reward: 1 })),
  ])
  deliver(desk, [new Trainer(0, 1, 3000).resume(50)])
  expect(lastLine(desk)).not.toContain('reward')
})
