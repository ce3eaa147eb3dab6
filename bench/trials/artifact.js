// log() while a large artifact is read and stored beside it, and alone, in turns.
import { randomFillSync } from 'node:crypto'
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from '../../dist/index.js'
import { median } from '../figures.js'
import { report } from '../kit.js'

const ROUNDS = 5
const MB = 1e6
const FILE_MB = 1000
/** As between training steps. */
const [BURST, PAUSE_MS] = [500, 5]
const metrics = Object.fromEntries(Array.from({ length: 10 }, (_, i) => [`m${i}`, i / 3]))

const run = init({ project: 'bench' })
const path = join(process.env.RANKZERO_DIR, 'model.bin')
let step = 0

function write() {
  const chunk = Buffer.allocUnsafe(MB)
  const file = openSync(path, 'w')
  for (let i = 0; i < FILE_MB; i++) writeSync(file, randomFillSync(chunk))
  closeSync(file)
}

/** µs a call, of each burst until `isOver`. */
async function bursts(isOver) {
  const costs = []
  while (!isOver()) {
    const begun = performance.now()
    for (let i = 0; i < BURST; i++) run.log(metrics, { step: step++ })
    costs.push((performance.now() - begun) * 1000 / BURST)
    await sleep(PAUSE_MS)
  }
  return costs
}

const [alone, beside, calls, waits] = [[], [], [], []]
await bursts(() => step > 100_000)
for (let round = 0; round < ROUNDS; round++) {
  write()
  const begun = performance.now()
  const version = run.artifact('model', path, { step: round, policy: 'immutable' })
  calls.push(performance.now() - begun)
  let stored = null
  void version.wait(60_000).then((found) => { stored = { found, ms: performance.now() - begun } })
  beside.push(...await bursts(() => stored !== null))
  if (stored.found === null) throw new Error('it is no version after a minute')
  waits.push(stored.ms)
  const until = performance.now() + stored.ms
  alone.push(...await bursts(() => performance.now() >= until))
}
await run.end()
rmSync(path)
report({
  'log(), alone': median(alone), 'log(), beside it': median(beside), 'ratio': median(beside) / median(alone),
  'the call': median(calls), 'until it is a version': median(waits) / 1000,
})
