/** A trainer that resumes from a checkpoint file. `loss` at a step is the same in every job. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from 'rankzero'

const {
  steps,
  saveAt,
  stop,
  checkpoint,
  pauseMs = 0,
  metrics = 0,
  file,
  use,
  options,
} = JSON.parse(process.argv[2])
const run = init({ config: { lr: 0.5 }, ...options })
// A late rank of the first job must not load what rank 0 has just saved.
const saved =
  run.resumed && checkpoint && existsSync(checkpoint) ? JSON.parse(readFileSync(checkpoint, 'utf8')) : null
if (saved !== null) run.loadStateDict(saved.run)
const first = saved === null ? (run.lastStep ?? -1) + 1 : saved.step + 1
console.log(`started: resumed ${run.resumed}, last step ${run.lastStep}, first step ${first}`)
if (use) console.log(`used: ${readFileSync(`${run.use(use)}/weights`, 'utf8')}`)

for (let step = first; step < steps && !(stop && existsSync(stop)); step++) {
  const more = Array.from({ length: metrics }, (_, i) => [`more/${i}`, Math.sin(step + i)])
  run.log({ loss: 1 / (step + 1), ...Object.fromEntries(more) }, { step })
  if (step === saveAt && run.rank === 0) {
    writeFileSync(checkpoint, JSON.stringify({ step, run: run.stateDict() }))
    console.log('saved')
  }
  if (pauseMs > 0 || step % 500 === 0) await sleep(pauseMs)
}
if (file && run.rank === 0) {
  writeFileSync('weights', file)
  run.asset(Buffer.from(`asset ${file}`), { name: `${file}.txt` })
  run.artifact('model', 'weights')
}
await run.end()
