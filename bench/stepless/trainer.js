/** As trainer.py. The argument is the URL of the client. */
import { setTimeout as sleep } from 'node:timers/promises'

const [BURSTS, CALLS, PAUSE_MS] = [100, 1000, 10]

const { init } = await import(process.argv[2])
const run = init()
const values = { loss: 0.5, accuracy: 0.25 }

function burstMs() {
  const start = performance.now()
  for (let call = 0; call < CALLS; call++) run.log(values)
  return performance.now() - start
}

let fastest = Infinity
for (let burst = 0; burst < BURSTS; burst++) {
  fastest = Math.min(fastest, burstMs())
  await sleep(PAUSE_MS)
}
if (run.rank === 1) console.log(`nanoseconds: ${Math.round((1e6 * fastest) / CALLS)}`)
await run.end()
