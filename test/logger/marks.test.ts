/** The marks of calls without a step. test/unit/test_call_marks.py has the Python client's. */
import { expect, it } from 'vitest'
import type { AgentKeeper } from '../../lib/logger/keeper.ts'
import { Recorder } from '../../lib/logger/recorder.ts'
import { WorkerRun, type RunFacts } from '../../lib/logger/worker-run.ts'
import { Placement } from '../../lib/record/call-mark.ts'
import { Kind } from '../../lib/record/index.ts'
import { scratch } from '../journal/helpers.ts'
import { FakeJournal } from './fake-journal.ts'

const KEEPER = { look: () => {}, canDeliver: false } as unknown as AgentKeeper
const [a, b] = [{ a: 1 }, { b: 1 }]
const BYTES = Buffer.from('x')

const NAMES = ['none', ...Object.keys(Placement)]

/** Lists the step and placement of each call, as `3 counted`. */
class MarkedJournal extends FakeJournal {
  readonly calls: string[] = []

  override commit(...record: Parameters<FakeJournal['commit']>): void {
    super.commit(...record)
    this.#add(record[2], this.records.at(-1)?.mark)
  }

  override payload(kind: Kind, body: Record<string, unknown>): boolean {
    if (kind === Kind.counts || kind === Kind.asset) this.#add(body['step'], body['call'])
    if (kind === Kind.artifact) this.#add(body['current'], body['currentCall'])
    if ('alert' in body) this.#add((body['alert'] as { step: unknown }).step, body['call'])
    return true
  }

  #add(step: unknown, mark: unknown = 0): void {
    this.calls.push(`${typeof step === 'number' ? step : '-'} ${NAMES[Number(mark)]}`)
  }
}

function callsOf(script: (run: WorkerRun) => void, worldSize: number, source = 'env'): string {
  const journal = new MarkedJournal()
  const facts = {
    rank: 0,
    worldSize,
    localRank: 0,
    node: 'node',
    dir: scratch('disk'),
    run: null,
    open: { source },
    meeting: '0'.repeat(32),
    described: {},
    exitTimeoutMs: 0,
    capture: false,
    isSupervised: () => true,
    onEnd: () => {},
  }
  const run = new WorkerRun(facts as unknown as RunFacts, journal, KEEPER)
  script(run)
  void run.end()
  return journal.calls.join(', ')
}

// The first call with a set of names takes the slow path, and later ones the fast path.
it.each<[string, (run: WorkerRun) => unknown]>([
  ['0 counted, 1 counted, 1 counted', (run) => [run.log(a), run.log(a, { weight: 2 }), run.log(b)]],
  ['5 none, 5 pinned, 6 counted', (run) => [run.log(a, 5), run.log(b), run.log(b)]],
  ['0 counted, 5 none, 5 pinned', (run) => [run.log(b), run.log(a, 5), run.log(b)]],
  ['5 none, 5 counted', (run) => [run.log(a, 5), run.resume({ step: 5 }), run.log(a)]],
  ['0 counted, 1 counted', (run) => [run.histogram('h', [1]), run.histogram('h', [1])]],
  ['0 counted, 0 attached', (run) => [run.log(a), run.histogram('h', [1])]],
  ['5 none, 5 pinned', (run) => [run.histogram('h', [1], { step: 5 }), run.log(a)]],
  ['- none, 0 counted, 0 attached', (run) => [run.asset(BYTES), run.log(a), run.html('x')]],
  ['0 counted, 0 none', (run) => [run.log(a), run.asset(BYTES, { step: 0 })]],
  ['5 none, 5 pinned, 5 none', (run) => [run.log(a, 5), run.asset(BYTES), run.alert('1')]],
  ['0 counted, 0 attached, 0 attached', (run) => [run.log(a), run.alert('1'), run.artifact('m', BYTES)]],
])('%s', (expected, script) => {
  expect(callsOf(script, 2)).toBe(expected)
  expect(callsOf(script, 1, 'child')).toBe(expected)
})

it('marks only the metrics of the only rank', () => {
  const script = (run: WorkerRun): unknown => [
    run.log(a),
    run.histogram('h', [1]),
    run.asset(BYTES),
    run.alert('1'),
    run.log(a, 5),
    run.log(b),
  ]
  expect(callsOf(script, 1)).toBe('0 counted, 0 none, 0 none, 0 none, 5 none, 5 pinned')
})

it('marks the later parts of a counts record as continued', () => {
  const journal = new MarkedJournal()
  const recorder = new Recorder(journal, () => {})
  recorder.marks.marksMedia = true
  for (const step of [null, 3]) recorder.counts('confusion', 'c', step, [{}, {}])
  expect(journal.calls).toEqual(['0 counted', '0 continued', '3 none', '3 none'])
})
