import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { scalarsRecord, versionRecord } from '../../lib/backend/tensorboard/core-events.ts'
import { importPaths, type ImportResult } from '../../lib/importer/index.ts'
import type { Place } from '../scenario/harness.ts'

const starts = new Map<string, number>()

/** A finished run of this name, imported because that needs no job. More `steps` later rebuild it. */
export async function makeRun(place: Place, name: string, steps = 5): Promise<ImportResult> {
  const start = starts.get(name) ?? 1_700_000_000_000 + 1000 * starts.size
  starts.set(name, start)
  const source = join(place.root, 'logs', name)
  mkdirSync(source, { recursive: true })
  const rows = Array.from({ length: steps }, (_, step) => scalarsRecord(start + step, step, [['loss', step]]))
  const file = join(source, `events.out.tfevents.${start / 1000}.host`)
  writeFileSync(file, Buffer.concat([versionRecord(start), ...rows]))
  const onProblem = (problem: string): never => {
    throw new Error(problem)
  }
  const results: ImportResult[] = []
  for await (const one of importPaths([source], { dir: place.dir, project: '', onProblem })) results.push(one)
  return results[0]!
}
