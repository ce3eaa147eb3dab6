// Synthetic metrics of eight ranks, of which one gets a bad batch.
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from 'rankzero'

const run = init({ project: 'language', name: 'pretraining' })
const noise = (size) => size * (Math.random() - 0.5)
for (let step = 0; step < 200; step++) {
  await sleep(20)
  const isBad = run.rank === 5 && step === 137
  const shard = `shard-${String(8 * Math.floor(step / 20) + run.rank).padStart(4, '0')}.tar`
  if (step % 20 === 0) console.log(`reading ${shard}`)
  if (isBad) console.log(`warning: batch 17 of ${shard} has 4096 repeated tokens`)
  run.log(
    {
      'train/loss': 3 + 5 / (1 + step / 12) + noise(0.2) + (isBad ? 9 : 0),
      'train/accuracy': isBad ? 0.02 : 0.42 - 0.4 / (1 + step / 15) + noise(0.02),
      'train/grad_norm': isBad ? 14 : 1 + noise(0.3),
      'train/tokens_per_s': 9000 + noise(300),
    },
    { step },
  )
}
await run.end()
