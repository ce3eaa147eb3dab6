/** `health` blames no rank that only waits or does not log, and agrees with the findings. */
import { describe, expect, test } from 'vitest'
import type { RoleActivity } from '../../lib/diagnosis/activity.ts'
import { LoggedStragglers } from '../../lib/diagnosis/straggler/logged.ts'
import type { DetectorInput, FindingDraft } from '../../lib/diagnosis/types.ts'
import type { Finding } from '../../lib/record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../lib/record/index.ts'
import type { HealthStatus } from '../../lib/record/run-status.ts'
import { loggedPacesOf } from '../../lib/state/membership/runners.ts'
import { Desk } from './desk.ts'
import { originOf, Sender } from './sender.ts'

const T = 10_000

class Job {
  readonly desk = new Desk()
  readonly senders: Sender[]

  constructor(ranks: number, worldSize = ranks) {
    this.desk.now = T
    this.senders = Array.from({ length: ranks }, (_, rank) => {
      const more = { startedAt: T, worldSize, bootId: `b${rank}` }
      return new Sender(originOf(`${rank}`.padStart(32, 'a'), rank, more))
    })
    for (const sender of this.senders) this.desk.join(sender)
  }

  /** Each step is sent as a batch of its own, as a live job does. */
  steps(count: number, log: (sender: Sender, rank: number, step: number) => unknown): this {
    for (let step = 0; step < count; step++) {
      for (const [rank, sender] of this.senders.entries()) if (log(sender, rank, step)) this.desk.take(sender)
    }
    return this
  }

  find(finding: Partial<Finding>): this {
    this.desk.note('finding', { id: 'f', level: 'error', message: '', at: T, ...finding })
    return this
  }

  health(afterMs: number, probes?: Partial<RoleActivity>): HealthStatus {
    this.desk.now = T + afterMs
    for (const sender of this.senders) this.desk.beat(sender)
    const activity = { isGrouped: false, workedAt: new Map(), ...probes }
    return this.desk.state.health(this.desk.now, new Map(probes && [[DEFAULT_ROLE, activity]]))
  }

  /** The findings from log times, after all ranks have ended. */
  end(): readonly FindingDraft[] | undefined {
    for (const sender of this.senders) this.desk.end(sender)
    const paces = (): unknown => loggedPacesOf(this.desk.state.roster)
    const input = { now: T, final: true, launches: [], findings: [], paces } as unknown as DetectorInput
    return new LoggedStragglers().check(input).findings
  }
}

const at = (step: number): { time: number } => ({ time: T + 100 * step })
const even = (): Job => new Job(3).steps(20, (sender, _, step) => sender.log({ loss: 1 }, step, at(step)))

describe('hang', () => {
  test('ranks that never call log() are not blamed for their step numbers', () => {
    const job = new Job(3).steps(51, (sender, rank, step) => {
      if (rank === 0 && step % 10 === 0) sender.log({ loss: 1 }, step, at(step))
      return step > 0 && sender.log({ 'torch/step_ms': 100 }, rank === 0 ? step : step - 1, at(step))
    })
    expect(job.health(35_000)).toMatchObject({ hang: null, stragglers: [] })
  })

  test('ranks that wait while rank 0 logs an evaluation are not blamed', () => {
    const job = even()
    for (let step = 20; step < 300; step++) job.senders[0]!.log({ 'val/loss': 1 }, step, at(step))
    job.desk.take(job.senders[0]!)
    expect(job.health(30_000).hang).toBeNull()
  })

  test('when all pause at one step, the first to pass the timeout is not blamed', () => {
    const job = new Job(3).steps(20, (sender, rank, step) =>
      sender.log({ loss: 1 }, step, at(step + rank / 4)),
    )
    expect(job.health(11_910).hang).toBeNull()
  })

  test('if only rank 0 logs, its silence is that of all ranks', () => {
    const job = new Job(3).steps(
      20,
      (sender, rank, step) => rank === 0 && sender.log({ x: 1 }, step, at(step)),
    )
    expect(job.health(70_000).hang).toMatchObject({ ranks: '0-2', others: null })
  })

  test('a pause is no hang while a probe shows work, or while the hang detector sees none', () => {
    const job = even()
    expect(job.health(70_000, { workedAt: new Map([[0, T]]) }).hang).not.toBeNull()
    expect(job.health(70_000, { workedAt: new Map([[0, T + 69_000]]) }).hang).toBeNull()
    expect(job.health(70_000, { isGrouped: true }).hang).toBeNull()
  })

  test('a finding names the ranks until it is resolved', () => {
    const job = even().find({ kind: 'hang', ranks: [2], step: 20 })
    expect(job.health(70_000).hang).toMatchObject({ ranks: '2', sinceStep: 19, finding: 'f' })
    job.find({ kind: 'hang', ranks: [2], step: 20, resolvedAt: T })
    expect(job.health(70_000, { isGrouped: true }).hang).toBeNull()
  })
})

describe('the origin of a NaN is unknown', () => {
  const logNaN = (job: Job, ranks: number[]): Job =>
    job.steps(5, (sender, rank, step) =>
      sender.log({ x: step === 3 && ranks.includes(rank) ? NaN : 1 }, step),
    )

  test('if several ranks log it at one step', () => {
    expect(logNaN(new Job(3), [0, 1, 2]).health(0).firstNaN).toMatchObject([{ step: 3, originUnknown: true }])
  })

  test('if only one rank logs', () => {
    expect(logNaN(new Job(1, 3), [0]).health(0).firstNaN).toMatchObject([{ originUnknown: true }])
    expect(logNaN(new Job(1), [0]).health(0).firstNaN[0]).not.toHaveProperty('originUnknown')
  })

  test('if a finding names another rank', () => {
    const job = logNaN(new Job(3), [1])
    expect(job.health(0).firstNaN).toEqual([{ metric: 'x', rank: 1, step: 3, kind: 'NaN' }])
    job.find({ kind: 'nonfinite', ranks: [2], step: 2 })
    expect(job.health(0).firstNaN).toMatchObject([{ originUnknown: true }])
  })
})

test('ranks that do not log are not missing if only rank 0 logs, or if they have a probe', () => {
  const job = new Job(1, 4)
  expect(job.health(60_000).missing).toBeNull()
  job.desk.note('session', { state: 'ended', status: 'partial' })
  expect(job.health(60_000).missing).toBe('1-3')
  expect(new Job(2, 4).health(60_000, { workedAt: new Map([[2, T]]) }).missing).toBe('3')
})

describe('stragglers from log times', () => {
  const paced = (steps: number, stepMs: (rank: number, step: number) => number): Job => {
    const times = [T, T, T]
    return new Job(3).steps(steps, (sender, rank, step) =>
      sender.log({ loss: 1 }, step, { time: (times[rank]! += stepMs(rank, step) + ((step * 7 + rank) % 3)) }),
    )
  }

  test.each([0, 120])('a rank that is 4 times slower from step %i is found after the end', (from) => {
    const job = paced(from + 30, (rank, step) => (rank === 1 && step >= from ? 40 : step === 50 ? 5000 : 10))
    expect(job.end()).toMatchObject([{ kind: 'straggler', ranks: [1], step: from }])
  })

  test('one pause is no finding', () => {
    expect(paced(60, (rank, step) => (rank === 1 && step === 55 ? 9000 : 10)).end()).toEqual([])
  })

  test('extra calls without step= on rank 0 do not make the other rank slow', () => {
    const job = new Job(2).steps(60, (sender, rank, step) => {
      if (rank === 1) return sender.log({ loss: 1 }, step, at(step))
      for (const call of [1, 2]) sender.log({ [`lr${call}`]: 1 }, 3 * step + call - 1, at(step + call / 3))
      return sender.log({ loss: 1 }, 3 * step + 2, at(step + 1))
    })
    expect(job.health(6000).stragglers).toEqual([])
    expect(job.end()).toEqual([])
  })

  test('health repeats the findings, and names no other rank', () => {
    const job = paced(60, (rank) => (rank === 1 ? 40 : 10)).find({ kind: 'straggler', ranks: [2], ratio: 5 })
    expect(job.health(3000).stragglers).toEqual([{ rank: 2, ratio: 5, finding: 'f' }])
  })
})
