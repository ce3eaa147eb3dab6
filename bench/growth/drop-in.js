/** The memory that a burst takes through the Comet drop-in, compared with rankzero's own API. */
import { benchPath, RANKZERO } from '../kit.js'
import { PYTHON, Workspace } from '../long/workspace.js'

const STEPS = [10_000, 100_000]
const METRICS = 20
const LIMIT = 1.5
/** The timing of garbage collections moves a peak, so the median of the rounds counts. */
const ROUNDS = 3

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
    return rows
  })
