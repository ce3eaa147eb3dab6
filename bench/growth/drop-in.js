/** The Comet drop-in: the memory of a burst against rankzero's own API, and a call against comet_ml. */
import { BENCH_PYTHON, benchPath, ISOLATED, RANKZERO } from '../kit.js'
import { PYTHON, Workspace } from '../long/workspace.js'

const STEPS = [10_000, 100_000]
const METRICS = 20
const LIMIT = 1.5
/** The timing of garbage collections moves a peak, so the median of the rounds counts. */
const ROUNDS = 3
const CALLS = 1000
const CALL_LIMIT = 0.6
const OFFLINE_COMET = [
  ...ISOLATED,
  'env',
  'COMET_AUTO_LOG_ENV_DETAILS=false',
  'COMET_ERROR_TRACKING_ENABLE=false',
]

async function callMicroseconds(space, module) {
  const places = ['COMET_OFFLINE_DIRECTORY', 'RANKZERO_DIR'].map((name) => `${name}=${space.newDirectory()}`)
  const script = [BENCH_PYTHON, benchPath('growth/comet_calls.py'), module, String(CALLS)]
  const { output } = await space.measure([...OFFLINE_COMET, ...places, ...script])
  return Number(/microseconds: (\S+)/.exec(output)[1])
}

async function peakMB(space, api, steps) {
  const peaks = []
  for (let round = 0; round < ROUNDS; round++) {
    const trainer = [PYTHON, benchPath('growth/burst.py'), api, String(steps)]
    const options = ['--nproc', '1', '--dir', space.newDirectory()]
    peaks.push((await space.measure([...RANKZERO, 'run', ...options, '--', ...trainer])).memory)
  }
  return peaks.toSorted((a, b) => a - b)[ROUNDS >> 1]
}

export const guard = () =>
  Workspace.use(async (space) => {
    const rows = []
    for (const steps of STEPS) {
      const own = await peakMB(space, 'own', steps)
      const name = `memory of ${(steps * METRICS).toLocaleString('en')} values: Comet drop-in / own API`
      rows.push({ name, bound: LIMIT, now: (await peakMB(space, 'comet', steps)) / own })
    }
    const now =
      (await callMicroseconds(space, 'rankzero.comet')) / (await callMicroseconds(space, 'comet_ml'))
    return [...rows, { name: 'log_metric() in a context: drop-in / comet_ml', bound: CALL_LIMIT, now }]
  })
