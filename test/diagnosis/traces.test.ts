/** The detectors over recordings of real jobs. A trace is named after the long test that ran its job. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { replay } from './traces/replay.ts'

const TRACES = readdirSync(join(import.meta.dirname, 'traces')).flatMap(
  (file) => /.*(?=\.jsonl\.br$)/.exec(file) ?? [],
)

interface Expected {
  kind: string
  aborted?: true
}

const finding = (kind: string, rank: number, more: object = {}): Expected =>
  ({ kind, ranks: [rank], ...more }) as Expected
const hang = (rank: number, message: RegExp, more = {}): Expected =>
  finding('hang', rank, { message: expect.stringMatching(message), ...more })
const stepBetween = (first: number, last: number): unknown =>
  expect.toSatisfy((step: number) => first <= step && step <= last)
const ABORTED = { aborted: true }
const slowThenStuck = (rank: number, phase = 'compute'): Expected[] => [
  finding('straggler', rank, { phase, step: stepBetween(90, Infinity) }),
  hang(rank, /^Rank \d is stuck in read_shard .*DataLoader; ranks? .* waits? in /, ABORTED),
]

/** By a part of the trace's name. All other jobs are healthy. */
const FAULTS: Record<string, Expected[]> = {
  'loader-workers-become-slow': [finding('straggler', 3, { phase: 'data', step: stepBetween(20, 60) })],
  'loader-workers-are-idle': [
    hang(0, /^Rank 0 is stuck in augment .*; ranks 1–3 wait in all_reduce/, { ...ABORTED, step: 40 }),
  ],
  'NaN-originates': [finding('nonfinite', 2, { step: 40 })],
  'fails-first': [finding('crash', 1, { step: 40 })],
  early_barrier: [hang(1, /^Rank 1 calls (barrier|all_reduce of size 1) in early_barrier /, { step: 10 })],
  other_size: [hang(1, /^Rank 1 calls all_reduce of size 8 .*; ranks 0, 2 wait in all_reduce of size 4/)],
  'does-not-send': [hang(0, /^Rank 0 is stuck in missing_send .*; rank 1 waits in recv$/)],
  'stuck-loader-worker': [hang(1, /^Rank 1 is stuck in read_shard .*in a DataLoader worker/, ABORTED)],
  device_error: [finding('crash', 1, { step: 10 })],
  out_of_memory: [finding('crash', 1, { step: 10 })],
  watchdog: [expect.objectContaining({ ranks: expect.not.arrayContaining([0]) })],
  'styles-ddp': slowThenStuck(2),
  'styles-accumulation': slowThenStuck(0, 'data'),
  'styles-run_ahead': slowThenStuck(1),
  'styles-fsdp1': slowThenStuck(0),
  'styles-fsdp2': slowThenStuck(1),
  'styles-main_parameters': slowThenStuck(1),
  'styles-tensor_parallel': slowThenStuck(1),
  'styles-pipeline': slowThenStuck(0),
  'styles-subgroups': slowThenStuck(3),
  'styles-a-graph': [finding('hang', 1, ABORTED)],
}

test('each fault has one trace', () => {
  const countOf = (part: string): number => TRACES.filter((name) => name.includes(part)).length
  expect(Object.keys(FAULTS).filter((part) => countOf(part) !== 1)).toEqual([])
})

test.each(TRACES)('%s', (name) => {
  const expected = Object.entries(FAULTS).find(([part]) => name.includes(part))?.[1] ?? []
  const { findings, isAborted } = replay(name)
  // Kernels of the simulated GPUs compute nothing, so what the checks of values find means nothing.
  const ignored = /^(styles|incidents)-/.test(name) ? ['nonfinite', 'drift'] : []
  expect(findings.filter(({ kind }) => !ignored.includes(kind))).toMatchObject(expected)
  expect(isAborted).toBe(expected.some(({ aborted }) => aborted))
})
