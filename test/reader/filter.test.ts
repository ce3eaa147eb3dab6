import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { parseFilter } from '../../lib/reader/core-filter.ts'
import { queryRuns, type RunQuery } from '../../lib/reader/core-run-query.ts'
import { FILTER_CHARS_MAX } from '../../lib/reader/limits.ts'
import { runLine } from './run-lines.ts'

const RUNS = [
  runLine('A', {
    name: 'my run',
    tags: ['Baseline'],
    group: 'ablation-2',
    durationMs: 600_000,
    startedAt: Date.UTC(2026, 2, 10),
    params: {
      lr: 0.003,
      seed: 1,
      opt: { name: 'AdamW', betas: [0.9, 0.999] },
      amp: true,
      name: 'inner',
      big: '18446744073709551615',
      version: '1.10',
    },
    metrics: [
      { metric: 'val/acc', step: 9, value: 0.8, best: 0.95 },
      { metric: 'loss', step: 9, value: 2 },
      { metric: 'lr', step: 9, value: 1e-8 },
    ],
    summary: { test: { f1: 0.7 } },
  }),
  runLine('B', {
    name: '007',
    tags: ['baseline2'],
    group: 'ablation-10',
    status: 'failed',
    notes: 'a=b "debug"',
    params: { lr: '3e-2', seed: 123, amp: false, clip: null, big: '18446744073709551614', version: 1.1 },
    metrics: [
      { metric: 'val/acc', step: 9, value: 0.9, best: 0.9 },
      { metric: 'loss', step: 9, value: 'Infinity' },
    ],
  }),
  runLine('C', {
    state: 'live',
    status: null,
    ranks: 8,
    params: { 'weight decay': 0, 'time(s)': 2, unit: 'f(x)' },
    metrics: [
      { metric: 'loss', step: 1, value: 'NaN' },
      { metric: 'lr', step: 1, value: 0.003 },
    ],
  }),
  runLine('D', { archived: true, params: { lr: 0.003 } }),
]
const ids = (query: RunQuery): string =>
  queryRuns(RUNS, query)
    .runs.map(({ id }) => id)
    .join('')

test.each([
  ['', 'ABC'],
  ['seed=1', 'A'],
  ['seed:1', 'A'],
  ['seed=1,123', 'AB'],
  ['seed!=1', 'BC'],
  ['-seed!=1', 'A'],
  ['lr=3e-3', 'A'],
  ['lr==0.003', 'A'],
  ['lr>0.01', 'B'],
  ['lr <= .003 and seed >= 1', 'A'],
  ['lr<0.003', ''],
  ['metrics.lr=3e-3', 'C'],
  ['config.lr=0.03', 'B'],
  ['val/acc>0.9', 'A'],
  ['last.val/acc>=0.9', 'B'],
  ['loss=nan', 'C'],
  ['loss>5', 'B'],
  ['loss<inf', 'A'],
  ['val/acc:*', 'AB'],
  ['-tag:*', 'C'],
  ['opt.name=adamw', 'A'],
  ['opt.name:adam', 'A'],
  ['opt.name=adam', ''],
  ['opt.betas=0.9', 'A'],
  ['opt.betas=[0.9, 0.999]', 'A'],
  ['amp=True', 'A'],
  ['amp=false', 'B'],
  ['clip=None', 'B'],
  ['big=18446744073709551615', 'A'],
  ['version=1.1', 'AB'],
  ['version="1.10"', 'A'],
  ['"weight decay"=0', 'C'],
  ['test.f1>0.5', 'A'],
  ['summary.test.f1>0.8', ''],
  ['tag:baseline', 'A'],
  ['tag!=baseline', 'BC'],
  ['name:"my run"', 'A'],
  ['name=7', ''],
  ['params.name=inner', 'A'],
  ['group:ablation', 'AB'],
  ['status:failed', 'B'],
  ['status:running', 'C'],
  ['ranks>=8', 'C'],
  ['duration>5m', 'A'],
  ['duration>601', ''],
  ['started>2026-03-01', 'A'],
  ['BASEL', 'AB'],
  ['-debug', 'AC'],
  ['adamw my', 'A'],
  [String.raw`"a=b \"debug"`, 'B'],
  ['archived:true', 'D'],
  ['archived=true,false lr=3e-3', 'AD'],
  ['seed=1 OR ranks=8', 'AC'],
  ['seed=1||ranks=8', 'AC'],
  ['lr>0&&seed=123', 'B'],
  ['seed=1 or seed=123 amp=true', 'A'],
  ['ranks=8 or seed>0 and amp=false', 'BC'],
  ['(ranks=8 or seed>0) and loss>1', 'AB'],
  ['((seed=1)or(debug))', 'AB'],
  ['not (seed=1 || seed=123)', 'C'],
  ['-(tag:*) !debug', 'C'],
  ['NOT seed=1', 'BC'],
  ['seed in (1, 123)', 'AB'],
  ['(seed IN(123,))', 'B'],
  ['seed not in [1]', 'BC'],
  ["name in ['my run', '007']", 'AB'],
  ['opt.betas in ([0.9, 0.999])', 'A'],
  ['(time(s)>1)', 'C'],
  ['unit=f(x) or unit:x)', 'C'],
  ['unit:(x', 'C'],
  ['name:"*"', ''],
  ['status:fail', 'B'],
  ['state=ended', 'AB'],
  ['status=preempted', ''],
  ['name=007,008', 'B'],
  ['opt.name=16-mixed', ''],
  ['nothing', ''],
])('the filter %j matches %j', (filter, expected) => {
  expect(ids({ filter })).toBe(expected)
})

test.each([
  ['lr>', "at character 4: 'lr>' needs a value"],
  ['seed=1,', "at character 8: 'seed=' needs a value"],
  ['lr>big', "at character 4: 'lr' must be compared with a number, not 'big'"],
  ['loss=low', 'must be compared with a number'],
  ['lr=>1', "at character 4: the value '>1' contains an operator"],
  ['>1', "at character 1: '>' needs a name"],
  ['x name:"my', 'at character 8: the quote is not closed'],
  ['"a"b', 'at character 4: expected a space'],
  ['seed=1 or', 'at character 10: expected a term'],
  ['|| seed=1', 'at character 1: expected a term'],
  ['(seed=1', 'at character 1: the parenthesis is not closed'],
  ['(seed=1))', "at character 9: ')' has no opening parenthesis"],
  ['seed=1)', 'check the brackets'],
  ['seed in (1 2)', "expected ',' or ')'"],
  ['seed in ()', "'in' needs a value"],
  ['('.repeat(100), 'nested at most 64 levels'],
  ['status=completed', "'completed' is not a status (did you mean 'finished'?)"],
  ['status:error', "(did you mean 'failed'?)"],
  ['status!=kiled', "(did you mean 'killed'?)"],
  ['seed=1 & lr>0', "'&' is not an operator"],
  ['- debug', "'-' is not an operator"],
  ['seed=1|123', 'list values as in (A, B)'],
  ['seed=(1,123)', 'check the brackets'],
  ['seed=[1,123]', 'check the brackets'],
  ['seed=1..5', 'write a range'],
  ['seed between 1 and 5', 'write a range'],
  ['seed in 1,2', 'write NAME in (A, B)'],
  ["'Baseline' in tags", 'or tag:TAG'],
  ['name not like my', 'NAME:TEXT matches a part'],
  ['group is null', '-NAME:* requires none'],
  ['group=none', 'runs without a value'],
  ['name=my*', 'there are no patterns'],
  ['name=“my run”', 'use straight quotes'],
  ['lr≥0.1', 'use the ASCII signs'],
  ['lr=0,003', "'0,003' is not one number"],
  ['name>3', "'name' is not a number"],
  ['started>yesterday', 'a date such as'],
  ['duration>5x', 'a duration such as'],
  ['archived:yes', 'true or false'],
  [
    'lr=3e-3 val/ac>1',
    "at character 9: no run has a hyperparameter, metric or field named 'val/ac' (did you",
  ],
  ['acc>1', "(did you mean 'val/acc'?)"],
  ['params.sed=1', "(did you mean 'params.seed'?)"],
  ['constructor=1', "named 'constructor'"],
  ['x'.repeat(FILTER_CHARS_MAX + 1), 'at most 2000 characters'],
])('invalid filter %# says what is wrong, and hides no run', (filter, message) => {
  const { error, matches } = parseFilter(filter, RUNS)
  expect(error?.message).toContain(message)
  expect(RUNS.filter((run) => matches(run))).toEqual(RUNS.slice(0, 3))
  expect(() => ids({ filter })).toThrow(message)
})

test('sorting uses the best value, puts missing values and NaN last, and precedes the limit', () => {
  const sorts = ['-val/acc', '-last.val/acc', 'loss', '-loss', '-lr', 'group', '-metric:lr']
  expect(sorts.map((sort) => ids({ sort }))).toEqual(['ABC', 'BAC', 'ABC', 'BAC', 'BAC', 'ABC', 'CAB'])
  expect(ids({ sort: '-seed', limit: 1 })).toBe('B')
  expect(ids({ archived: true })).toBe('ABCD')
  expect(() => ids({ sort: '-los' })).toThrow("did you mean 'loss'")
  expect(() => ids({ limit: -1 })).toThrow("the limit is '-1'")
})

test('an assigned summary value wins over the best and the last one', () => {
  const metrics = [{ metric: 'val/acc', step: 9, value: 0.1, best: 0.2 }]
  const runs = [
    ...RUNS,
    runLine('E', { metrics, summary: { 'val/acc': 0.99 } }),
    runLine('F', { summary: { 'val/acc': 0.92 } }),
  ]
  const listed = (query: RunQuery): string[] => queryRuns(runs, query).runs.map(({ id }) => id)
  expect(listed({ filter: 'val/acc>0.9', sort: '-val/acc' })).toEqual(['E', 'A', 'F'])
  expect(listed({ filter: 'last.val/acc<0.5' })).toEqual(['E'])
})

test('any text gives a filter or an error with a position inside it', async () => {
  const piece = fc.constantFrom(
    ...'"\'\\-=!<>:,[]()&|* \n1',
    ' in ',
    'or ',
    'not ',
    'lr',
    'tag',
    'started',
    'duration',
    'params.',
    '__proto__',
  )
  await fc.assert(
    fc.property(fc.string({ unit: piece, maxLength: 12 }), (text) => {
      const { error, matches } = parseFilter(text, RUNS)
      expect(error?.at ?? 0).toBeLessThanOrEqual(text.length)
      expect(matches(RUNS[3]!)).toBe(false)
    }),
    { numRuns: 1000 },
  )
})

test('comparisons and their negations agree with JavaScript for any numbers', async () => {
  const number = fc.double({ noNaN: true })
  await fc.assert(
    fc.property(number, number, fc.boolean(), (x, other, isSame) => {
      const y = isSame ? x : other
      const run = runLine('r', { params: { x } })
      const expected = { '=': x === y, '!=': x !== y, '<': x < y, '<=': x <= y, '>': x > y, '>=': x >= y }
      for (const [operator, holds] of Object.entries(expected)) {
        expect(parseFilter(`x${operator}${y}`, [run]).matches(run)).toBe(holds)
        expect(parseFilter(`-x${operator}${y}`, [run]).matches(run)).toBe(!holds)
      }
    }),
  )
})

const quote = (text: string): string => `"${text.replaceAll(/["\\]/g, String.raw`\$&`)}"`

test('any name and value can be quoted', async () => {
  const text = fc.oneof(fc.string(), fc.string({ unit: fc.constantFrom(...'"\\, =\nÉ😀') }))
  await fc.assert(
    fc.property(text, text, (key, value) => {
      const runs = [value, `${value}x`].map((one) => runLine('r', { params: { [key]: one } }))
      const { matches } = parseFilter(`${quote(`params.${key}`)}=${quote(value)}`, runs)
      expect(runs.map((run) => matches(run))).toEqual([true, false])
    }),
  )
})
