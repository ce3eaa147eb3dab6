// From log() to the event of follow(), and this process's CPU per step, behind a short and a long history.
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from '../../dist/index.js'
import { read } from '../../dist/read.js'
import { report } from '../kit.js'

const [SHORT, LONG] = [2000, 200_000]
/** With a batch and a note each, these steps fill one block (TAIL_BLOCK_ENTRIES). */
const PROBES = 64
const NAMES = Array.from({ length: 10 }, (_, at) => `m${at}`)

const run = init({ project: 'bench' })
let steps = 0
function log() {
  run.log(Object.fromEntries(NAMES.map((name) => [name, Math.random()])), { step: steps++ })
}
log()
while (run.id === null) await sleep(10)
const events = read(run.id).follow({ metrics: NAMES[0] })

async function catchUp() {
  for (;;) {
    const { done, value } = await events.next()
    if (done) throw new Error(`the follower ended before step ${steps - 1}`)
    if (value.row?.step === steps - 1) return
  }
}

async function probeAfter(history) {
  for (let step = steps; step < history; step++) {
    log()
    if (step % 500 === 0) await sleep(10)
  }
  await catchUp()
  // A follower reads the last block of the ledger again, which must not hold the burst's large batches.
  for (let step = 0; step < PROBES; step++) {
    log()
    await catchUp()
  }
  const [before, waits] = [process.cpuUsage(), []]
  while (waits.length < PROBES) {
    await sleep(Math.random() * 250)
    const logged = performance.now()
    log()
    await catchUp()
    waits.push(performance.now() - logged)
  }
  const { user, system } = process.cpuUsage(before)
  return { worst: Math.max(...waits), ms: (user + system) / 1000 / PROBES }
}

const [short, long] = [await probeAfter(SHORT), await probeAfter(LONG)]
await events.return()
await run.end()
report({ worst: Math.max(short.worst, long.worst), 'CPU per step': long.ms, growth: long.ms / short.ms })
