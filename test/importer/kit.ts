import type { ImportResult } from '../../lib/importer/index.ts'
import { read, type RunReader } from '../../lib/read.ts'
import type { Ended, Place } from '../scenario/harness.ts'

/** Runs `rankzero import --json`. */
export async function imported(
  place: Place,
  ...args: string[]
): Promise<Ended & { results: ImportResult[] }> {
  const ended = await place.run(['import', '--json', ...args])
  const lines = ended.stdout.split('\n').filter(Boolean)
  return { ...ended, results: lines.map((line) => JSON.parse(line) as ImportResult) }
}

export const readerOf = ({ dir }: ImportResult): RunReader => read(dir)

export type Series = Record<string, [step: number, value: number, time: number][]>

export function seriesOf(run: RunReader): Series {
  const series: Series = {}
  for (const { metric, step, value, time } of run.points()) (series[metric] ??= []).push([step, value, time])
  return series
}
