// Data-parallel training on the handwritten digits, of which one rank begins to read its data slowly.
// With a learning rate and a seed as arguments, it is one quick run of a sweep.
import { setTimeout as sleep } from 'node:timers/promises'
import { init } from 'rankzero'
import { joinGroup } from '../../../examples/digits/allreduce.js'
import { loadDigits, randomFrom, shuffle } from '../../../examples/digits/data.js'
import { accumulate, initialParameters, norm, PARAMETERS } from '../../../examples/digits/model.js'

const [rate, seed = '7'] = process.argv.slice(2)
const isSweep = rate !== undefined
const [BATCH, LEARNING_RATE, STEP_MS, STEPS] = isSweep ? [16, Number(rate), 0, 1000] : [16, 0.5, 30, 1500]
const SLOW = { rank: 13, from: 400, ms: 25 }

const run = init({ project: 'digits', name: isSweep ? '' : 'sixteen ranks' })
run.params({ batch: BATCH, lr: LEARNING_RATE, seed: Number(seed) })
const { rank, worldSize } = run
const digits = loadDigits()
const shard = digits.train.filter((_, at) => at % worldSize === rank)
const random = randomFrom(rank)
const parameters = initialParameters(randomFrom(Number(seed)))
const group = await joinGroup({ rank, worldSize, host: '127.0.0.1', port: Number(process.env.MASTER_PORT) })

for (let step = 0; step < STEPS; step++) {
  const started = performance.now()
  await sleep(STEP_MS + (rank === SLOW.rank && step >= SLOW.from ? SLOW.ms : 0))
  shuffle(shard, random)
  const gradient = new Float64Array(PARAMETERS + 1)
  const { loss, correct } = accumulate(parameters, shard.slice(0, BATCH), gradient)
  const ownNorm = norm(gradient) / BATCH
  const computed = performance.now()
  gradient[PARAMETERS] = BATCH
  await group.sum(gradient)
  for (let i = 0; i < PARAMETERS; i++) parameters[i] -= LEARNING_RATE * gradient[i] / gradient[PARAMETERS]
  run.log({
    'train/loss': loss / BATCH, 'train/accuracy': correct / BATCH, 'train/gradient_norm': ownNorm,
    'time/compute_ms': computed - started, 'time/step_ms': performance.now() - started,
  }, { step })
  if (rank === 0 && step % 25 === 0) {
    const tested = accumulate(parameters, digits.test, new Float64Array(PARAMETERS + 1))
    const { length } = digits.test
    run.log({ 'val/loss': tested.loss / length, 'val/accuracy': tested.correct / length }, { step })
  }
}
group.close()
await run.end()
