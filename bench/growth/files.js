/** The files of a run of 1,024 ranks at three lengths, and their number after 30 days at 1 step/s. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { importDist } from '../kit.js'
import { lower } from '../long/definitions.js'
import { GeneratedRun } from '../long/generate.js'
import { Workspace } from '../long/workspace.js'

const [RANKS, METRICS, LENGTHS] = [1024, 50, [200, 400, 600]]
const MONTH_STEPS = 30 * 86_400
/** Merging this many times earlier shows in a short run what a long one does. */
const EARLIER = 32

export const TRIAL = {
  name: 'growth-files',
  title: 'derived files of 1,024 ranks × 50 metrics, extrapolated to 30 days at 1 step/s',
  measures: {
    'points/': lower('files'),
    'derived/': lower('files'),
    all: lower('files'),
  },
}

const bytesOf = (files) => files.reduce((sum, { bytes }) => sum + bytes, 0)

/** At the steepest growth between two lengths. */
const afterMonth = (values) =>
  MONTH_STEPS *
  Math.max(...values.slice(1).map((value, i) => (value - values[i]) / (LENGTHS[i + 1] - LENGTHS[i])))

export const measure = () =>
  Workspace.use(async (space) => {
    const [{ openLedger }, { indexLedger }, limits] = await Promise.all(
      ['ledger/index.js', 'indexer/index.js', 'indexer/limits.js'].map(importDist),
    )
    const steps = LENGTHS.at(-1)
    const run = new GeneratedRun(space.newDirectory(), {
      ranks: RANKS,
      metrics: METRICS,
      plannedSteps: steps,
    })
    run.start().train(steps).leaveLive()
    const ledger = openLedger(join(run.dir, 'ledger.sqlite'), { readonly: true })
    const stages = []
    for (const length of LENGTHS) {
      await indexLedger(ledger, { upTo: length * RANKS, bundleFiles: limits.BUNDLE_FILES / EARLIER })
      stages.push(JSON.parse(readFileSync(join(run.dir, 'derived/manifest.json'), 'utf8')).sections)
    }
    ledger.close()
    const grown = (filesOf) => afterMonth(stages.map((stage) => bytesOf(filesOf(stage))))
    const merged = stages.at(-1).segments.data.files.filter(({ parts }) => parts !== undefined)
    const mergedBytes = Math.min(limits.BUNDLE_BYTES, (EARLIER * bytesOf(merged)) / merged.length)
    // Each kind also has up to BUNDLE_FILES that wait for their merge, and a layer is at least half full.
    const points = grown(({ segments }) => segments.data.files) / mergedBytes + limits.BUNDLE_FILES
    const positions = grown((stage) => stage.positions.data) / limits.POSITIONS_FILE_BYTES
    const layers = grown(({ pyramid }) => pyramid.data.layers) / (limits.PYRAMID_LAYER_BYTES_MAX / 2)
    const derived = positions / limits.BUNDLE_FILES + limits.BUNDLE_FILES + layers
    return { 'points/': points, 'derived/': derived, all: points + derived }
  })
