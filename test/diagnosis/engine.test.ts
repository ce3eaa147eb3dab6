import { describe, expect, test } from 'vitest'
import { Engine } from '../../lib/diagnosis/engine/engine.ts'
import { FINDINGS_PER_KIND_MAX, LAUNCHES_MAX, PROCESS_SILENT_MS } from '../../lib/diagnosis/engine/limits.ts'
import { stepOfUpdate } from '../../lib/diagnosis/steps.ts'
import type { Detector, DetectorInput, FindingDraft, Verdict } from '../../lib/diagnosis/types.ts'
import type { Observation, ProbeIdentity } from '../../lib/record/diagnosis.ts'
import { Findings } from '../../lib/state/metadata/findings.ts'

const T0 = 1_700_000_000_000

function observation(identity: Partial<ProbeIdentity>, more: Partial<Observation> = {}): Observation {
  const { rank = 0, startedAt = T0, role = 'default' } = identity
  const id = `${role}-${rank}-${startedAt - T0}`
  return {
    identity: { id, host: 'h', pid: 1, rank, worldSize: 2, role, startedAt, ...identity },
    alive: true,
    counters: {},
    os: {},
    records: [],
    ...more,
  }
}

const draft = (more: Partial<FindingDraft> = {}): FindingDraft => ({
  id: 'hang',
  kind: 'hang',
  level: 'error',
  ranks: [1],
  step: 3,
  message: 'Rank 1 is stuck.',
  ...more,
})

/** An engine whose outcomes go into `ledger`, as they do in the aggregator. */
function aggregator(checks: Detector['check'][] = [], ledger = new Findings(), openedAt = T0) {
  const detectors = checks.map((check, i) => ({ name: `d${i}`, check }))
  const engine = new Engine({ detectors, stored: ledger, openedAt, failures: () => [], onHang: 'report' })
  const check = (now: number, final = false) => {
    const outcome = engine.check(now, final)
    for (const finding of outcome.findings) ledger.take(finding)
    for (const { detector, totals } of outcome.totals) ledger.totals.set(detector, totals)
    return outcome
  }
  const members = (now: number) =>
    engine.processes.launches(now).map((one) => one.processes.map(({ id }) => id))
  return { processes: engine.processes, check, ledger, members }
}

describe('launches', () => {
  test('1,024 ranks are grouped by role and pipeline stage, whatever their order', () => {
    const { processes } = aggregator()
    const mesh: ProbeIdentity['mesh'] = [
      ['pp', 4],
      ['dp', 256],
    ]
    for (let i = 0; i < 1024; i++) {
      processes.observe(observation({ rank: (i * 77) % 1024, worldSize: 1024, mesh }), T0)
    }
    processes.observe(observation({ role: 'eval', startedAt: T0 + 1 }), T0)
    const [train, evaluation] = processes.launches(T0)
    expect(train!.processes.map(({ rank }) => rank)).toEqual([...Array(1024).keys()])
    expect(train!.stages.map((stage) => [stage[0]!.rank, stage.length])).toEqual(
      [0, 256, 512, 768].map((first) => [first, 256]),
    )
    expect(evaluation).toMatchObject({ role: 'eval', worldSize: 2 })
  })

  test('a rank that never logs ends with the rank that goes on to its next run', () => {
    const { processes } = aggregator()
    processes.observe(observation({ rank: 1 }, { counters: { steps: 30 } }), T0)
    processes.observe(observation({ rank: 0 }, { alive: false, counters: { logging: 1, left: 1 } }), T0)
    const nan: Observation['records'] = [[0, '{"type":"nonfinite"}']]
    processes.observe(observation({ rank: 1 }, { counters: { steps: 40 }, records: nan }), T0 + 1000)
    const ended = { alive: false, counters: { steps: 30, exited: 1 }, records: [] }
    expect(processes.launches(T0 + 1000)[0]!.processes[1]).toMatchObject(ended)
  })

  test('ranks that train without a probe are listed as a check that is off', () => {
    const { processes, check, ledger } = aggregator()
    processes.observe(observation({ worldSize: 4 }, { counters: { steps: 1, group: 2 } }), T0)
    for (const after of [0, 20_000]) check(T0 + after)
    expect(ledger.totals.has('checks-off')).toBe(false)
    check(T0 + 40_000)
    const reason = expect.stringContaining('nothing is known of ranks 1–3')
    expect(ledger.totals.get('checks-off')).toMatchObject([{ check: 'ranks', reason }])
  })

  test('a restart is a new launch, and both keep their IDs under the next aggregator', () => {
    const all = [0, 5000].flatMap((after) =>
      [0, 1].map((rank) => observation({ rank, startedAt: T0 + after + rank }, { alive: after > 0 })),
    )
    const first = aggregator()
    for (const one of all) first.processes.observe(one, one.identity.startedAt)
    first.check(T0 + 6000)
    expect(first.members(T0).map((ids) => ids.length)).toEqual([2, 2])

    const now = T0 + 60_000
    const next = aggregator([], first.ledger, now)
    for (const i of [1, 3, 0, 2]) next.processes.observe(all[i]!, now)
    expect(next.members(now)).toEqual(first.members(T0))
    const ids = ({ processes }: typeof next) => processes.launches(now).map(({ id }) => id)
    expect(ids(next)).toEqual(ids(first))
    expect(next.check(now).totals).toEqual([])
  })

  test('a withdrawn wrapper leaves its rank to its child, and init() may correct a rank', () => {
    const { processes, members } = aggregator()
    processes.observe(observation({ id: 'wrapper' }), T0)
    processes.observe(observation({ id: 'late', role: 'unknown', rank: 0 }), T0)
    processes.observe(observation({ id: 'late', rank: 1 }), T0)
    processes.observe(observation({ id: 'wrapper' }, { withdrawn: true }), T0)
    processes.observe(observation({ id: 'child' }), T0)
    expect(members(T0)).toEqual([['child', 'late']])
  })

  test('a process without heartbeats is silent until the next one, and a dead one never is', () => {
    const { processes } = aggregator()
    processes.observe(observation({ rank: 0 }), T0)
    processes.observe(observation({ rank: 1 }, { alive: false }), T0)
    const silent = (now: number) => processes.launches(now)[0]!.processes.map((one) => one.silent)
    expect(silent(T0 + PROCESS_SILENT_MS)).toEqual([true, false])
    processes.observe(observation({ rank: 0 }), T0 + PROCESS_SILENT_MS)
    expect(silent(T0 + PROCESS_SILENT_MS)).toEqual([false, false])
  })

  test('a job that restarts forever takes bounded memory', () => {
    const { processes } = aggregator()
    for (let now = T0; now < T0 + 200 * 60_000; now += 60_000) {
      processes.observe(observation({ startedAt: now }, { alive: false }), now)
    }
    expect(processes.launches(T0)).toHaveLength(LAUNCHES_MAX)
  })

  test('steps are counted as the lowest logging rank counts them', () => {
    const { processes } = aggregator()
    processes.observe(observation({ rank: 0 }), T0)
    expect(stepOfUpdate(processes.launches(T0)[0]!, 5)).toEqual({ step: 5, stepCounter: 'optimizer' })
    processes.observe(observation({ rank: 1 }, { counters: { chartOffset: 100 } }), T0)
    expect(stepOfUpdate(processes.launches(T0)[0]!, 5)).toEqual({ step: 105, stepCounter: 'logged' })
  })

  test.each([
    [{}, 1, 105],
    [{ loggedStep: 2 }, 0, 105],
    [{ loggedStep: 2 }, 1, 5],
  ])('rank 0 has %o, and rank 1 has counted its steps (%i): step %i', (counters, counted, step) => {
    const { processes } = aggregator()
    processes.observe(observation({ rank: 0 }, { counters }), T0)
    const own = { chartOffset: 100, chartFrom: 0, loggedStep: 104, counted }
    processes.observe(observation({ rank: 1 }, { counters: own }), T0)
    expect(stepOfUpdate(processes.launches(T0)[0]!, 5).step).toBe(step)
  })
})

test('a record is checked once, and confirmed only afterwards', () => {
  const seen: unknown[] = []
  const collect = ({ launches }: DetectorInput): Verdict => {
    seen.push(...launches[0]!.processes[0]!.records.map((record) => record['n']))
    return {}
  }
  const { processes, check } = aggregator([collect])
  const records = (...numbers: number[]): Observation =>
    observation({}, { records: numbers.map((n) => [n, n === 7 ? '[]' : JSON.stringify({ type: 't', n })]) })
  expect(processes.observe(records(3, 5), T0)).toBe(0)
  check(T0)
  expect(processes.observe(records(3, 5, 7, 9), T0)).toBe(6)
  check(T0)
  check(T0)
  expect(seen).toEqual([3, 5, 9])
})

describe('findings', () => {
  test('a repeated finding is stored once, also by the next aggregator', () => {
    const first = aggregator([() => ({ findings: [draft()] })])
    expect(first.check(T0).findings).toEqual([{ ...draft(), at: T0 }])
    expect(first.check(T0 + 1000).findings).toEqual([])
    const next = aggregator([() => ({ findings: [draft()] })], first.ledger, T0 + 2000)
    expect(next.check(T0 + 2000).findings).toEqual([])
  })

  test('a finding is resolved once, and can be reopened', () => {
    const verdicts: Verdict[] = [
      { findings: [draft()] },
      { resolve: ['hang', 'unknown'] },
      { resolve: ['hang'] },
      { findings: [draft()] },
    ]
    const { check } = aggregator([() => verdicts.shift()!])
    const raised = { ...draft(), at: T0 }
    expect([0, 1, 2, 3].map((i) => check(T0 + i).findings)).toEqual([
      [raised],
      [{ ...raised, resolvedAt: T0 + 1 }],
      [],
      [raised],
    ])
  })

  test.each([
    ['changes', (now: number): Verdict => ({ findings: [draft({ message: `${now}` })] })],
    ['flaps', (now: number): Verdict => (now % 2000 === 0 ? { findings: [draft()] } : { resolve: ['hang'] })],
  ])('a finding that %s every second for an hour costs few notes, and ends up current', (_, verdictAt) => {
    const { check, ledger } = aggregator([({ now }) => verdictAt(now)])
    const end = T0 + 3_600_000
    let notes = 0
    for (let now = T0; now < end; now += 1000) notes += check(now).findings.length
    check(end, true)
    expect(notes).toBeLessThan(50)
    expect(ledger.list()).toEqual([{ ...verdictAt(end).findings![0], at: T0 }])
  })

  test('a flood of one kind is cut off, is reported once, and leaves room for others', () => {
    const flood = Array.from({ length: 500 }, (_, i) => draft({ id: `alert-${i}`, kind: 'alert' }))
    const { check, ledger } = aggregator([() => ({ findings: [...flood, draft()] })])
    expect([...check(T0).problems, ...check(T0 + 1).problems]).toHaveLength(1)
    expect(ledger.list()).toHaveLength(FINDINGS_PER_KIND_MAX + 1)
    expect(ledger.list().at(-1)!.kind).toBe('hang')
  })

  test('a stored finding has no secret and a bounded size', () => {
    const message = 'cannot open https://user:hunter2secret@example.com/x'
    const traceback = `${'frame\n'.repeat(50_000)}OSError: ${message}`
    const [stored] = aggregator([() => ({ findings: [draft({ message, traceback })] })]).check(T0).findings
    expect(JSON.stringify(stored)).not.toContain('hunter2secret')
    expect(stored!.traceback!.length).toBeLessThan(traceback.length / 2)
    expect(stored!.traceback).toContain('OSError')
  })

  test('a detector that throws is turned off, and later ones see the findings of earlier ones', () => {
    const broken = (): never => {
      throw new Error('oops')
    }
    const count = ({ findings }: DetectorInput): Verdict => ({ totals: findings.length })
    const { check } = aggregator([broken, () => ({ findings: [draft()] }), count])
    expect(check(T0)).toMatchObject({
      problems: [expect.stringMatching(/d0 detector failed.*oops/)],
      totals: [
        { detector: 'd2', totals: 1 },
        { detector: 'checks-off', totals: [{ check: 'd0', reason: 'a bug: oops' }] },
      ],
    })
    expect(check(T0 + 1000)).toMatchObject({ problems: [], totals: [] })
  })
})
