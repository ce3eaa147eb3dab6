/** sweep.js N: N runs over four learning rates. In every fifth, a rewind discards the best loss. */
import { init } from 'rankzero'

for (let n = 0; n < Number(process.argv[2]); n++) {
  const run = init({ name: `trial-${n}`, config: { lr: [0.1, 0.01, 0.001, 0.0003][n % 4], seed: n } })
  run.define('val/loss', { reduce: 'max' })
  for (let step = 0; step < 5; step++) run.log({ 'val/loss': 2 + Math.sin(n * n + step), loss: -1 }, { step })
  if (n % 5 === 0) {
    const state = run.stateDict()
    run.log({ 'val/loss': 0 }, { step: 5 })
    run.loadStateDict(state)
    // A loaded state applies once training continues.
    run.log({ 'val/loss': 3, loss: -1 }, { step: 6 })
  }
  await run.end()
}
