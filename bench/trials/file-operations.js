// File operations per hour of two keyed jobs on a shared disk, in the window of the trial `steady`.
import { countFileOperations } from '../file-operations.js'
import { report } from '../kit.js'
import { WARM_UP_S, WINDOW_S } from '../steady.js'

async function measure(ranks, rate) {
  const counts = await countFileOperations({ ranks, rate, warmUpS: WARM_UP_S, windowS: WINDOW_S })
  return ['creations', 'lookups'].map((kind) => [`${ranks} × ${rate}, ${kind}`, counts[kind]])
}

report(Object.fromEntries((await Promise.all([measure(1, 0.1), measure(4, 10)])).flat()))
