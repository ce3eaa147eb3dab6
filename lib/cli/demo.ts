/**
 * `rankzero demo`: trains the example of examples/digits, then shows what became of its ranks.
 *
 * In: how many workers, and where the run directory is made. Out: one table, where the files are, what to
 * type next; the exit status of the run. It starts `rankzero run` as a person would, and nothing else.
 */
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { Option, type Command } from 'commander'
import { readStatus } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { findSetting } from '../config/find.ts'
import { EXIT, RankzeroError } from '../base/errors.ts'
import { installation } from '../base/installation.ts'
import { commandLine } from '../launch/command.ts'
import { printable } from '../base/printable.ts'
import { count } from '../base/terminal.ts'
import { DEMO_BYTES_MIN, DEMO_WORKERS, DEMO_WORKERS_MAX } from './limits.ts'
import { ownFile } from '../base/package.ts'
import type { Point, Row } from '../state/types.ts'
import { ownCli } from '../daemon/spawn.ts'
import { command, dirOf, type Exit, type Shared } from './define.ts'
import { look } from './doctor/places.ts'
import { table } from './io/output.ts'
import { commandSources } from './options/sources.ts'

interface Flags extends Shared { nproc: string; fault?: string }

export const demoCommand = (exit: Exit): Command => command('demo')
  .description('Train a handwritten-digit classifier for a few seconds and show the metrics of all ranks '
    + 'as one run. The demo needs only this installation and a writable directory.')
  .option('--nproc <N>', 'Number of workers', String(DEMO_WORKERS))
  .addOption(new Option('--fault <KIND>', 'Inject a fault into the last rank and show its diagnosis')
    .choices(['straggler', 'crash']))
  .addHelpText('after', `
The training script is ${ownFile('examples/digits/train.js')}.
The exit status is that of the run.

Examples:
  rankzero demo --nproc 2 --dir /tmp/first
  rankzero demo --fault straggler`)
  .action(async (flags: Flags) => {
    const nproc = workersOf(flags.nproc)
    const dir = dirOf(flags)
    mustHaveRoom(dir)
    const { status, run } = await train(nproc, dir, flags.fault)
    exit(status)
    // Where nothing is merged, the run has said why.
    if (run !== null && existsSync(ledgerPath(run.dir))) {
      process.stdout.write(await resultText(run.id, run.dir))
    } else if (status === 0) exit(EXIT.pending)
  })

function workersOf(text: string): number {
  const nproc = Number(text)
  if (/^\d+$/.test(text) && nproc >= 1 && nproc <= DEMO_WORKERS_MAX) return nproc
  throw new RankzeroError('USAGE', `--nproc is '${text}'`,
    `specify an integer from 1 to ${DEMO_WORKERS_MAX}; the example dataset is too small for more workers`)
}

/** `rankzero run` trains also where no run can be written, since that matters more; here the run does. */
function mustHaveRoom(dir: string): void {
  const { writable, free } = look('runs', dir)
  const remedy = 'change to a writable directory, or specify one: rankzero demo --dir DIRECTORY'
  if (!writable) throw new RankzeroError('USAGE', `${dir} is not writable`, remedy)
  if (free >= DEMO_BYTES_MIN) return
  const [left, needed] = [free, DEMO_BYTES_MIN].map((bytes) => `${Math.floor(bytes / 2 ** 20)} MiB`)
  throw new RankzeroError('USAGE', `${dir} has only ${left} left, and the run needs ${needed}`,
    'free some space, or specify another directory: rankzero demo --dir DIRECTORY')
}

interface Trained { status: number; run: { id: string; dir: string } | null }

/** The first line on stderr names the run; all of them pass through. */
async function train(nproc: number, dir: string, fault?: string): Promise<Trained> {
  const [program, ...words] = [
    ...ownCli(process.env), 'run', '--nproc', String(nproc), '--project', 'digits', '--dir', dir, '--',
    process.execPath, ownFile('examples/digits/train.js'),
  ]
  if (fault !== undefined) words.push('--fault', fault)
  const child = spawn(program, words, { stdio: ['inherit', 'inherit', 'pipe'] })
  // Ctrl-C reaches the run by itself, and its end is ours.
  const release = passOn(['SIGTERM', 'SIGHUP'], (name) => child.kill(name))
  const stay = passOn(['SIGINT'], (name) => process.stdin.isTTY || child.kill(name))
  let said = ''
  child.stderr.on('data', (chunk: Buffer) => {
    said += chunk.toString()
    process.stderr.write(chunk)
  })
  try {
    const status = await new Promise<number>((resolve, reject) => {
      child.on('error', reject)
      child.on('close', (code) => resolve(code ?? 1))
    })
    const [, id, path] = /^rankzero: run (\S+) (.+)$/m.exec(said) ?? []
    return { status, run: id === undefined || path === undefined ? null : { id, dir: path } }
  } finally {
    release()
    stay()
  }
}

function passOn(names: readonly NodeJS.Signals[], to: (name: NodeJS.Signals) => unknown): () => void {
  const heard = (name: NodeJS.Signals): void => void to(name)
  for (const name of names) process.on(name, heard)
  return () => {
    for (const name of names) process.off(name, heard)
  }
}

async function resultText(id: string, dir: string): Promise<string> {
  const { openToRead } = await import('../query/index.ts')
  const { audit, points, rows } = await import('../query/tables/export-rows.ts')
  const ledger = openToRead(dir)
  try {
    const { ranks, backends } = audit(ledger)
    const total = (field: 'logged' | 'lost'): string =>
      count(ranks.reduce((sum, rank) => sum + rank[field], 0))
    const merged = count(backends.find(({ name }) => name === 'local')?.delivered ?? 0)
    const picture = readStatus(dir)
    const size = picture?.ranks ?? ranks.length
    return [
      '', ...metricLines(rows(ledger)), '',
      ...slowestLine(points(ledger, { metric: 'time/compute_ms' })),
      ...(picture?.findings ?? []).map(({ message }) => `  finding        ${printable(message)}`),
      `  points         ${total('logged')} logged, ${merged} merged, ${total('lost')} lost`,
      `  status         ${picture?.status ?? 'not ended'}${size === 0 ? '' : `, ${size} ranks`}`,
      `  run directory  ${dir}`,
      ...nextLines(id, dir), '',
    ].join('\n')
  } finally {
    ledger.close()
  }
}

/** By its id where commands look by themselves, else by its directory. */
function nextLines(id: string, dir: string): string[] {
  const isUsual = dirname(dir) === findSetting('dir', commandSources()).value
  const run = commandLine([isUsual ? id : dir])
  const { command: rankzero } = installation()
  return [
    `  next steps     ${rankzero} ui${isUsual ? '' : ` --dir ${commandLine([dirname(dir)])}`}`,
    `                 ${rankzero} status ${run}`,
    `                 ${rankzero} export ${run} --metric 'train/*'`,
    `                 ${rankzero} audit ${run}`,
    `  your script    ${rankzero} run -- torchrun --nproc-per-node 4 train.py`,
  ]
}

const short = (value: number | string | null): string | null =>
  typeof value === 'number' ? String(Number(value.toPrecision(4))) : value

/** The last row of each metric: where it stands, and between which ranks it spreads. */
function metricLines(rows: Iterable<Row>): string[] {
  const last = new Map<string, Row>()
  for (const row of rows) last.set(row.metric, row)
  if (last.size === 0) return ['  nothing was logged']
  const cells = [...last.values()].map(({ metric, step, value, min, minRank, max, maxRank }) =>
    [metric, ...[step, value, min, minRank, max, maxRank].map(short)])
  const lines = table(['metric', 'step', 'value', 'min', 'at rank', 'max', 'at rank'], cells)
  return lines.trimEnd().split('\n').map((line) => `  ${line}`)
}

/** The rank whose median time per step, without waiting for the others, is the longest. */
function slowestLine(points: Iterable<Point>): string[] {
  const timesOf = new Map<number, number[]>()
  for (const { rank, value } of points) timesOf.set(rank, [...timesOf.get(rank) ?? [], Number(value)])
  const median = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1]!
  const own = [...timesOf].map(([rank, times]) => ({ rank, ms: median(times) })).sort((a, b) => b.ms - a.ms)
  const [slowest, fastest] = [own[0], own.at(-1)]
  if (slowest === undefined || fastest === undefined || slowest === fastest) return []
  const beside = `(rank ${fastest.rank}: ${short(fastest.ms)})`
  return [`  slowest        rank ${slowest.rank}: ${short(slowest.ms)} ms of compute per step ${beside}`]
}
