/** For bench/guard.js: the aggregator's CPU per rank, with diagnosis, must not grow with the ranks. */
import { benchPath, runJson } from '../kit.js'
import { Workspace } from '../long/workspace.js'

/** Both send one batch per rank and second, since a step takes longer than the flush interval. */
const [FEW, MANY] = [256, 1024]
/** Fixed costs keep the ratio below 1. A cost that is quadratic in ranks moves it toward 4. */
const BOUND = 1.25
/** Other load only adds CPU time, so the least of the rounds is compared. Only a failure takes them all. */
const ROUNDS_MAX = 3

const cpuPerRank = (ranks) =>
  Workspace.use(async (space) => {
    const command = [process.execPath, benchPath('trials/scale.js'), `ranks=${ranks}`, 'rate=1', 'seconds=6']
    const measures = await runJson(command, { ...space.env, RANKZERO_DIR: space.newDirectory() })
    return measures['aggregator, CPU'] / ranks
  })

export async function guard() {
  let [few, many] = [Infinity, Infinity]
  for (let round = 0; round < ROUNDS_MAX && !(many / few <= BOUND); round++) {
    few = Math.min(few, await cpuPerRank(FEW))
    many = Math.min(many, await cpuPerRank(MANY))
  }
  return [{ name: 'aggregator, CPU per rank at 1,024 ranks / at 256', bound: BOUND, now: many / few }]
}
