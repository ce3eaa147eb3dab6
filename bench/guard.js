/**
 * npm run bench:guard [-- --update]: have we become slower than we were?
 *
 * In: results/guard.json, ratios to a peer of the same run, as often as they were measured, per machine. Out:
 * a table; 1 when a ratio is beyond its bound in each of TRIES runs. Ratios, as times are those of one
 * machine; they too differ with the processor. `--update` repeats the trials REPEATS times on this one.
 * It also holds the growth of cost with steps (long/guard.js), restarts, names, runs and ranks (growth/).
 */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { format, judge, ratioOf } from './figures.js'
import { guard as names } from './growth/names.js'
import { guard as ranks } from './growth/ranks.js'
import { guard as restarts } from './growth/restarts.js'
import { guard as runs } from './growth/runs.js'
import { benchPath, remove, runJson } from './kit.js'
import { measureGrowth } from './long/guard.js'
import { describeMachine } from './machine.js'
import { tableOf } from './report.js'

const REPEATS = 6
/**
 * Runs until a ratio that stays beyond its bound is believed. What our code costs more shows in each of them;
 * what else the machine did in one does not (seen: 0.50 where 0.28 to 0.33 is usual, bound 0.46).
 */
const TRIES = 4
const COMMAND = ['tree', '--peers', 'rankzero,jsonl,node-rankzero,node-jsonl', '--rounds', '1']
/**
 * What is held, and how far above the largest ratio that was ever measured the bound is. Bytes have no noise;
 * a runner whose cores do other things beside has more than the machine where the noise was measured.
 */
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
const GROWTH = { 'run of 40,000 steps': measureGrowth, restarts, names, runs, ranks }

const path = benchPath('results/guard.json')
const nameOf = ({ measure, peer, of }) => `${measure}: ${peer} / ${of}`

/** Null when none of them was measured. */
function least(ratios) {
  const measured = ratios.filter(Number.isFinite)
  return measured.length > 0 ? Math.min(...measured) : null
}

async function measure() {
  const home = mkdtempSync(join(tmpdir(), 'rankzero-guard-'))
  try {
    const { rows } = await runJson([
      process.execPath, benchPath('run.js'), ...COMMAND, '--json', '--out', join(home, 'result.json'),
    ])
    return new Map(HELD.map((held) => [nameOf(held), ratioOf(rows, held)]))
  } finally {
    remove(home)
  }
}

/** Adds this machine's ratios to those of others, which have other processors, or replaces its own. */
async function update() {
  const runs = []
  for (let i = 0; i < REPEATS; i++) {
    runs.push(await measure())
    console.error(`guard: ${i + 1} of ${REPEATS}`)
  }
  const seen = Object.fromEntries(HELD.map((one) => [nameOf(one), runs.map((run) => run.get(nameOf(one)))]))
  const { load, ...machine } = describeMachine()
  const others = readMachines().filter((other) => other.machine.cpu !== machine.cpu)
  const machines = [...others, { date: new Date().toISOString(), machine, seen }]
  writeFileSync(path, `${JSON.stringify({ format: 2, machines }, null, 1)}\n`)
}

const readMachines = () => JSON.parse(readFileSync(path, 'utf8')).machines

async function guard() {
  const machines = readMachines()
  const held = HELD.map((one) => {
    const seen = machines.flatMap((machine) => machine.seen[nameOf(one)] ?? [])
    return { ...one, seen, bound: one.slack * Math.max(...seen) }
  })
  const runs = []
  let rows = []
  for (let isWorse = true; isWorse && runs.length < TRIES;) {
    runs.push(await measure())
    rows = held.map((one) => {
      const ratio = least(runs.map((run) => run.get(nameOf(one))))
      return { ...one, now: ratio, verdict: judge(ratio, one) }
    })
    isWorse = rows.some(({ verdict }) => verdict === 'worse')
  }
  const known = machines.map(({ machine, date }) => `${machine.cpu}, ${date.slice(0, 10)}`).join('; ')
  console.log(`ratios, the least of ${runs.length} runs, against ${known}`)
  console.log(tableOf(
    ['measure', 'seen', 'bound', 'now', 'verdict'],
    rows.map((row) => [
      nameOf(row), [Math.min(...row.seen), Math.max(...row.seen)].map(format).join(' – '), format(row.bound),
      format(row.now), row.verdict,
    ])))
  if (rows.some(({ verdict }) => verdict === 'worse')) process.exitCode = 1
}

async function guardGrowth() {
  for (const [subject, measureRows] of Object.entries(GROWTH)) {
    const rows = (await measureRows()).map((row) => ({ ...row, verdict: judge(row.now, row) }))
    console.log(`\n${tableOf(
      [subject, 'bound', 'now', 'verdict'],
      rows.map(({ name, bound, now, verdict }) => [name, format(bound), format(now), verdict]))}`)
    if (rows.some(({ verdict }) => verdict === 'worse')) process.exitCode = 1
  }
}

const { values } = parseArgs({ options: { update: { type: 'boolean', default: false } } })
await (values.update ? update() : guard().then(guardGrowth))
