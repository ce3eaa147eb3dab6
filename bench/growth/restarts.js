/** A run after many launches of all its ranks, against the same run after one launch. */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { RANKZERO } from '../kit.js'
import { lower } from '../long/definitions.js'
import { leastCosts } from '../long/guard.js'
import { firstChart, readRows, resume, syncedRun } from '../long/operations.js'
import { Workspace } from '../long/workspace.js'

const FULL = { ranks: 1024, launches: 200 }
const REDUCED = { ranks: 512, launches: 30 }
const [METRICS, STEPS_PER_LAUNCH, REPEATS] = [50, 2, 3]
const TARGET = 2

const status = (space, run) => space.measure([...RANKZERO, 'status', run.dir])
/** A resume adds a launch, so it comes last. */
const OPERATIONS = { status, rows: readRows, 'first chart': firstChart, resume }
const GUARDED = ['status', 'resume']

export const TRIAL = {
  name: 'growth-restarts',
  title: '1,024 ranks × 50 metrics after 200 launches of 2 steps, against one launch of 400',
  measures: Object.fromEntries([
    ...Object.keys(OPERATIONS).flatMap((name) => [
      [`${name}, CPU`, lower('CPU-s')],
      [`${name}, CPU growth`, lower('×', name === 'status' && TARGET)],
      [`${name}, memory`, lower('MB')],
      [`${name}, memory growth`, lower('×', name === 'status' && TARGET)],
    ]),
    ['sync, CPU', lower('CPU-s')],
    ['sync, memory', lower('MB')],
  ]),
}

async function bothRuns(space, { ranks, launches: many }) {
  const both = []
  for (const launches of [1, many]) {
    const steps = many * STEPS_PER_LAUNCH
    both.push(await syncedRun(space, { ranks, metrics: METRICS, steps, launches }))
  }
  return { runs: both.map(({ run }) => run), sync: both[1].sync }
}

export const measure = () =>
  Workspace.use(async (space) => {
    const { runs, sync } = await bothRuns(space, FULL)
    const results = { 'sync, CPU': sync.cpu, 'sync, memory': sync.memory }
    for (const [name, operation] of Object.entries(OPERATIONS)) {
      const [one, many] = await leastCosts(space, runs, operation, (_, round) => round === REPEATS)
      results[`${name}, CPU`] = many.cpu
      results[`${name}, CPU growth`] = many.cpu / one.cpu
      results[`${name}, memory`] = many.memory
      results[`${name}, memory growth`] = many.memory / one.memory
    }
    return results
  })

/** The size of status.json after 30 launches, divided by that after one. */
export const statusGrowth = () =>
  Workspace.use(async (space) => {
    const { runs } = await bothRuns(space, REDUCED)
    const [small, large] = runs.map(({ dir }) => statSync(join(dir, 'status.json')).size)
    return large / small
  })

export const guard = () =>
  Workspace.use(async (space) => {
    const { runs } = await bothRuns(space, REDUCED)
    const rows = []
    for (const name of GUARDED) {
      const isWithin = ([one, many]) => many.cpu / one.cpu <= TARGET
      const [one, many] = await leastCosts(space, runs, OPERATIONS[name], isWithin)
      const what = `${name} after 30 launches`
      rows.push({ name: `${what}, CPU / after 1`, bound: TARGET, now: many.cpu / one.cpu })
      rows.push({ name: `${what}, memory / after 1`, bound: TARGET, now: many.memory / one.memory })
    }
    return rows
  })
