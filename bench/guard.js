/**
 * npm run bench:guard [-- --against COMMIT] [--stepless]: is this checkout slower than that commit?
 *
 * It measures both in turn, each as ratios to a peer, and exits with 1 if a ratio is still beyond its bound
 * after TRIES rounds. It needs an idle machine, so CI runs test/bench/counts.long.test.ts instead.
 * It also holds the growth of cost with steps (long/guard.js), restarts, names, runs and ranks (growth/).
 * With --stepless, it only compares log() without a step (stepless/).
 */
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { checkoutOf, commitOf } from './baseline.js'
import { format, judge, ratioOf } from './figures.js'
import { guard as dropIn } from './growth/drop-in.js'
import { guard as features } from './growth/features.js'
import { guard as names } from './growth/names.js'
import { guard as ranks } from './growth/ranks.js'
import { guard as reading } from './growth/reading.js'
import { guard as restarts } from './growth/restarts.js'
import { guard as runs } from './growth/runs.js'
import { benchPath, remove, runJson } from './kit.js'
import { measureGrowth } from './long/guard.js'
import { tableOf } from './report.js'
import { guard as stepless } from './stepless/guard.js'

/** One slow round of the other commit must not raise the bounds. */
const ROUNDS_MIN = 2
/**
 * Runs until a ratio that stays beyond its bound is believed. What our code costs more shows in each of them;
 * what else the machine did in one does not (seen: 0.50 where 0.28 to 0.33 is usual, bound 0.46).
 */
const TRIES = 4
const COMMAND = ['tree', '--peers', 'rankzero,jsonl,node-rankzero,node-jsonl', '--rounds', '1']
/** What is held, and by what factor it may exceed the ratio of the other commit. Bytes have no noise. */
const HELD = [
  { measure: 'CPU', peer: 'rankzero', of: 'jsonl', slack: 1.4 },
  { measure: 'CPU', peer: 'node-rankzero', of: 'node-jsonl', slack: 1.4 },
  { measure: 'CPU of an idle run', peer: 'rankzero', of: 'jsonl', slack: 1.4 },
  { measure: 'log(), mean of a burst', peer: 'rankzero', of: 'jsonl', slack: 1.4 },
  { measure: 'log(), mean of a burst', peer: 'node-rankzero', of: 'node-jsonl', slack: 1.4 },
  { measure: 'memory, peak PSS', peer: 'rankzero', of: 'jsonl', slack: 1.25 },
  { measure: 'last log() to all gone', peer: 'rankzero', of: 'jsonl', slack: 1.8 },
  { measure: 'disk', peer: 'rankzero', of: 'jsonl', slack: 1.03 },
].map((held) => ({ trial: 'tree', ...held }))
const GROWTH = {
  'run of 40,000 steps': measureGrowth, restarts, names, runs, ranks, 'drop-in': dropIn, reading, features,
}

const nameOf = ({ measure, peer, of }) => `${measure}: ${peer} / ${of}`

const sorted = (ratios) => ratios.filter(Number.isFinite).sort((a, b) => a - b)

async function measure(checkout) {
  const home = mkdtempSync(join(tmpdir(), 'rankzero-guard-'))
  try {
    const { rows } = await runJson([
      process.execPath, join(checkout, 'bench/run.js'), ...COMMAND,
      '--json', '--out', join(home, 'result.json'),
    ])
    return new Map(HELD.map((held) => [nameOf(held), ratioOf(rows, held)]))
  } finally {
    remove(home)
  }
}

async function guard(commit) {
  const baseline = checkoutOf(commit)
  const [earlier, own] = [[], []]
  let rows = []
  for (let isWorse = true; own.length < (isWorse ? TRIES : ROUNDS_MIN);) {
    earlier.push(await measure(baseline))
    own.push(await measure(benchPath('..')))
    rows = HELD.map((one) => {
      const [before, after] = [earlier, own].map((runs) => sorted(runs.map((run) => run.get(nameOf(one)))))
      // One slow round of the peer gives a low ratio, which must not lower the bound for good.
      const [then = null, now = null] = [before[(before.length - 1) >> 1], after[0]]
      const bound = one.slack * then
      return { name: nameOf(one), figures: [then, bound, now], verdict: judge(now, { bound }) }
    })
    isWorse = rows.some(({ verdict }) => verdict === 'worse')
  }
  console.log(`ratios of ${own.length} rounds: the median then, and the least now`)
  console.log(tableOf(
    ['measure', commit.slice(0, 8), 'bound', 'now', 'verdict'],
    rows.map(({ name, figures, verdict }) => [name, ...figures.map(format), verdict])))
  if (rows.some(({ verdict }) => verdict === 'worse')) process.exitCode = 1
}

async function guardRows(subjects) {
  for (const [subject, measureRows] of Object.entries(subjects)) {
    const rows = (await measureRows()).map((row) => ({ ...row, verdict: judge(row.now, row) }))
    console.log(`\n${tableOf(
      [subject, 'bound', 'now', 'verdict'],
      rows.map(({ name, bound, now, verdict }) => [name, format(bound), format(now), verdict]))}`)
    if (rows.some(({ verdict }) => verdict === 'worse')) process.exitCode = 1
  }
}

const options = { against: { type: 'string' }, stepless: { type: 'boolean' } }
const { against, stepless: isSteplessOnly } = parseArgs({ options }).values
const commit = commitOf(against)
if (commit === null) {
  const name = against ?? 'before HEAD'
  console.error(`bench:guard: found no commit ${name}, so nothing was measured. Pass --against COMMIT.`)
  process.exit(2)
}
await guardRows({ 'log() without a step, two ranks': () => stepless(checkoutOf(commit)) })
if (!isSteplessOnly) {
  await guard(commit)
  await guardRows(GROWTH)
}
