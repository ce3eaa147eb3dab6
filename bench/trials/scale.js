// One aggregator, and nodes as scale-agents.js has them: real frames over real sockets, in three processes
// that share the machine.
//
// In: argv as name=value, see DEFAULTS. Out: what the aggregator took, how long rows waited to seal, what it
// cost with diagnosis and indexing. It throws when a point is missing, or delivered twice, that should not
// be, or when diagnosis names the wrong rank.
import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { quantile } from '../figures.js'
import { benchPath, CLI, daemonEnv, importDist, readStatus, report, runJson } from '../kit.js'
import { Workspace } from '../long/workspace.js'
import { pss } from '../proc.js'

const DEFAULTS = {
  ranks: 64, ranksPerNode: 8, metrics: 50, rate: 10, seconds: 20,
  /** One node is late by so much; so many nodes are lost in the middle; SIGKILL of the aggregator there. */
  stragglerMs: 0, goneNodes: 0, restart: 0,
  /** This rank computes three times as long as the others from that second on; -1: none does. */
  slowRank: -1, slowAtS: 10,
  /** 1: the ranks pass no step, and all but rank 0 count one too many, so every batch is rewritten. */
  stepless: 0,
  /** 1: `rankzero sync` indexes what the aggregator has left, and its CPU is added. */
  sync: 0,
  /** The steady state is measured from this second on; 0: not at all. */
  steadyAtS: 0,
  /** All clocks run this many times slower, for a load that does not fit beside the aggregator. */
  slowdown: 1,
  limitS: 240,
}
const given = Object.fromEntries(process.argv.slice(2).map((arg) => arg.split('=')).map(([k, v]) => [k, +v]))
const unknown = Object.keys(given).find((name) => !(name in DEFAULTS))
if (unknown) throw new Error(`${unknown} is none of ${Object.keys(DEFAULTS)}`)
const options = { ...DEFAULTS, ...given }
const { ranks, ranksPerNode, metrics, seconds, goneNodes } = options

process.env.BENCH_CLOCK = `${options.slowdown} ${Date.now()}`
const SLOW_CLOCK = benchPath('trials/slow-clock.cjs')
const { slowed } = await import(SLOW_CLOCK)
const preload = options.slowdown === 1 ? [] : ['-r', SLOW_CLOCK]

const { openLedger } = await importDist('ledger/index.js')
const { drainIntervalMs, heartbeatMs } = await importDist('agent/index.js')

const { WIDE_NODE_OPTIONS } = await importDist('daemon/limits.js')
const ownEnv = { ...await daemonEnv(), NODE_OPTIONS: WIDE_NODE_OPTIONS }
const [SAMPLE_MS, PSS_SAMPLES] = [250, 4]
const TICKS_PER_S = 100
const RESTART_AT = 0.5
const meeting = randomBytes(16).toString('hex')
const { RANKZERO_DIR: dir, RANKZERO_LOCK_DIR: locks } = process.env
const endpointPath = join(locks, `meet-${meeting}.json`)

async function until(isTrue, what) {
  for (const end = performance.now() + 60_000; performance.now() < end; await sleep(20)) {
    const found = isTrue()
    if (found) return found
  }
  throw new Error(`${what} did not come`)
}

const endpoint = () => existsSync(endpointPath) && JSON.parse(readFileSync(endpointPath, 'utf8'))

async function startHead() {
  const args = [CLI, 'aggregator', '--wide', '--meeting', meeting, '--dir', dir]
  const child = spawn(process.execPath, [...preload, ...args], {
    stdio: 'ignore', env: { ...process.env, ...ownEnv },
  })
  const ended = new Promise((resolve) => { child.on('close', resolve) })
  const isOurs = (found) => found.pid === child.pid && found
  const { port, dir: run } = await until(() => isOurs(endpoint()), 'the aggregator')
  return { pid: child.pid, port, run, ended }
}

/** Unlike `cpuSeconds` of proc.js, this includes the indexer's threads that have ended. */
function totalCpuSeconds(pid, task = '') {
  const path = `/proc/${pid}${task && `/task/${task}`}/stat`
  const fields = readFileSync(path, 'utf8').split(') ').at(-1).split(' ')
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_S
}

/** Resolves to the time when status.json first has a straggler, or to null once `isOver()`. */
async function watchForStraggler(run, isOver) {
  const path = join(run, 'status.json')
  for (let seen = 0; !isOver(); await sleep(SAMPLE_MS)) {
    const { mtimeMs } = statSync(path, { throwIfNoEntry: false }) ?? { mtimeMs: 0 }
    // Parsing megabytes for each version would take CPU from the aggregator.
    if (mtimeMs !== seen && readFileSync(path).includes('"id":"straggler:')) return Date.now()
    seen = mtimeMs
  }
  return null
}

function namedAfterS({ findings = [] }, namedAt, begun) {
  const named = findings.filter(({ kind }) => kind === 'straggler').flatMap((finding) => finding.ranks)
  if (named.some((rank) => rank !== options.slowRank)) throw new Error(`ranks ${named} were named as slow`)
  return namedAt === null ? null : (namedAt - begun) / 1000 - options.slowAtS
}

const syncCpuSeconds = (run) =>
  Workspace.use(async (space) => (await space.measure([process.execPath, CLI, 'sync', run])).cpu)

/** Memory and CPU of the heads, sampled until they are gone. */
class Meter {
  peak = 0
  #last = new Map()
  #samples = []

  /** Between two times at which all ranks were training. */
  steady(from, to) {
    const samples = this.#samples.filter(({ at }) => from <= at && at <= to)
    const [first, last] = [samples[0], samples.at(-1)]
    const percent = (key) => 100_000 * (last[key] - first[key]) / (last.at - first.at)
    return {
      'steady, main thread': percent('main'), 'steady, all threads': percent('all'),
      'steady, oldest status': Math.max(...samples.map(({ age }) => age)) / 1000,
    }
  }

  get cpu() {
    return [...this.#last.values()].reduce((a, b) => a + b, 0)
  }

  async watch({ pid, run }) {
    for (; ; await sleep(SAMPLE_MS)) {
      try {
        // Reading the PSS walks all pages, which takes CPU from the aggregator.
        if (this.#samples.length % PSS_SAMPLES === 0) this.peak = Math.max(this.peak, pss(pid))
        const [at, all, main] = [Date.now(), totalCpuSeconds(pid), totalCpuSeconds(pid, pid)]
        const written = statSync(join(run, 'status.json'), { throwIfNoEntry: false })?.mtimeMs
        this.#last.set(pid, all)
        this.#samples.push({ at, all, main, age: written === undefined ? 0 : at - slowed(written) })
      } catch {
        return
      }
    }
  }
}

/** From the moment the last rank's batch was given to its socket to the seal's note, ms of one clock. */
function sealsOf(run, { sentAt, stepsPerBatch }) {
  const ledger = openLedger(join(run, 'ledger.sqlite'), { readonly: true })
  const waits = []
  const rows = { progress: 0, deadline: 0, memory: 0, drain: 0 }
  const seals = [...ledger.entries()].filter(({ type, kind }) => type === 'note' && kind === 'seal')
  for (const { at, body: { by, groups } } of seals) {
    for (const { metrics: ids, steps } of groups) {
      const width = ids.reduce((sum, [from, to]) => sum + to - from + 1, 0)
      for (const [start, stride, count] of steps) {
        rows[by] += width * count
        if (by !== 'progress') continue
        for (let i = 0; i < count; i++) {
          waits.push(at - sentAt[Math.floor((start + stride * i) / stepsPerBatch)])
        }
      }
    }
  }
  ledger.close()
  return { waits, rows }
}

async function restart(head, meter, at) {
  await sleep(at - Date.now())
  process.kill(head.pid, 'SIGKILL')
  await head.ended
  const next = await startHead()
  void meter.watch(next)
  return next
}

async function main() {
  const head = await startHead()
  const meter = new Meter()
  void meter.watch(head)
  const idle = totalCpuSeconds(head.pid)
  // As often as an agent sends, to a whole number of steps: else the rate would not be the one offered.
  const stepsPerBatch = Math.max(1, Math.round(options.rate * drainIntervalMs(ranks) / 1000))
  const sendMs = 1000 * stepsPerBatch / options.rate
  const plan = {
    ...options, nodes: ranks / ranksPerNode, meeting, port: head.port, endpoint: endpointPath,
    secret: join(locks, `meet-${meeting}.secret`), startAt: Date.now(), stepsPerBatch, sendMs,
    beatMs: heartbeatMs([{ origin: { role: 'worker', worldSize: ranks } }]),
  }
  const agents = benchPath('trials/scale-agents.js')
  const running = runJson([process.execPath, ...preload, agents, JSON.stringify(plan)])
  let isOver = false
  const naming = options.slowRank < 0 ? null : watchForStraggler(head.run, () => isOver)
  const killedAt = Date.now() + RESTART_AT * seconds * 1000
  const last = options.restart ? await restart(head, meter, killedAt) : head
  const told = await running.catch((error) => {
    process.kill(last.pid, 'SIGKILL')
    throw error
  })
  // Whoever is gone may come back, for all that an aggregator knows: it would wait.
  if (goneNodes > 0) process.kill(last.pid, 'SIGTERM')
  await last.ended
  isOver = true
  const status = readStatus(head.run)
  const { waits, rows } = sealsOf(head.run, told)
  const lost = lostOf(status, told)
  const loadS = (told.through - told.begun - sendMs) / 1000
  const cpu = meter.cpu - idle
  // Of the time that was offered: an aggregator that falls behind needs more than it got.
  const percent = (cpuS) => 100 * cpuS / seconds
  report({
    'ranks': ranks, 'offered': ranks * metrics * options.rate, 'frames': told.frames / loadS,
    'all nodes in': told.welcomedAt - told.from,
    ...options.restart && { 'all nodes back': told.backAt - killedAt },
    'seal, p50': quantile(waits, 0.5), 'seal, p99': quantile(waits, 0.99),
    'late by': Math.max(0, 1000 * (loadS - seconds) - sendMs),
    'aggregator, PSS': meter.peak, 'aggregator, CPU': percent(cpu),
    ...options.steadyAtS && meter.steady(told.begun + 1000 * options.steadyAtS, told.begun + 1000 * seconds),
    ...options.sync && { 'with all indexing, CPU': percent(cpu + await syncCpuSeconds(head.run)) },
    ...naming && { 'straggler named after': namedAfterS(status, await naming, told.begun) },
    'generator, CPU': percent(told.cpu),
    'partial rows': rows.deadline + rows.memory, 'resent': told.resent,
    'points lost': lost,
  })
}

/** What is missing of what was sent; of lost nodes, of what they had been thanked for. */
function lostOf({ books, status }, { points, acked }) {
  const lost = goneNodes > 0 ? Math.max(0, acked - books.admitted) : points - books.admitted
  if (lost === 0 && books.lost === 0) return 0
  throw new Error(`${points} points were sent, the books of the ${status} run say ${JSON.stringify(books)}`)
}

await main()
