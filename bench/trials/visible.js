// From log() to the row in what `rankzero status` reads, at odd moments of a quiet run. With the argument
// `mlflow` or `tensorboard`: to the value in what a real server of that tracker answers.
import { setTimeout as sleep } from 'node:timers/promises'
import { join } from 'node:path'
import { init } from '../../dist/index.js'
import { readStatus, report } from '../kit.js'
import { TRACKERS } from './visible-trackers.js'

const ROUNDS = 20
const GIVE_UP_MS = 10_000

const newestThere = await TRACKERS[process.argv[2]]?.()
const run = init({ project: 'bench' })
run.log({ first: 0 }, { step: 0 })
while (run.id === null) await sleep(10)
const dir = join(process.env.RANKZERO_DIR, run.id)
const newestHere = () => readStatus(dir)?.metrics.find(({ metric }) => metric === 'probe')?.step
const newest = newestThere ?? newestHere

const waits = []
for (let step = 1; step <= ROUNDS; step++) {
  await sleep(100 + Math.random() * 300)
  const logged = performance.now()
  run.log({ probe: step }, { step })
  while (await newest(run.id) !== step) {
    if (performance.now() - logged > GIVE_UP_MS) throw new Error(`step ${step} is not visible`)
    await sleep(newestThere ? 50 : 2)
  }
  waits.push(performance.now() - logged)
}
await run.end()
waits.sort((a, b) => a - b)
report({ median: waits[ROUNDS >> 1], worst: waits.at(-1) })
