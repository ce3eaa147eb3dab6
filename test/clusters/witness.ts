/** Computes rows from the files of witness.py, without any code of rankzero, and compares a run with them. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import type { Place } from '../scenario/harness.ts'

export interface Witnessed {
  role: string
  launch: number
  metric: string
  step: number
  value: number
}

export function witnessed(place: Place): Witnessed[] {
  return readdirSync(place.root)
    .filter((name) => /^\d+\.jsonl$/.test(name))
    .flatMap((name) => readFileSync(join(place.root, name), 'utf8').split('\n').slice(0, -1))
    .map((line) => JSON.parse(line) as Witnessed)
}

/** Expects exactly one row per role, metric and step of `points`, apart from automatic metrics. */
export function expectRows(place: Place, points: Witnessed[]): void {
  const nameOf = (one: Omit<Witnessed, 'launch' | 'value'>): string => `${one.role} ${one.metric} ${one.step}`
  const values = new Map<string, number[]>()
  for (const point of points) values.set(nameOf(point), [...(values.get(nameOf(point)) ?? []), point.value])
  const rows = place.rows().filter(({ metric }) => !/^(sys|torch)\//.test(metric))
  expect(rows.map(nameOf).sort()).toEqual([...values.keys()].sort())
  for (const row of rows) {
    const all = values.get(nameOf(row))!
    expect(row, nameOf(row)).toMatchObject({
      value: expect.closeTo(all.reduce((sum, value) => sum + value) / all.length, 10) as number,
      min: Math.min(...all),
      max: Math.max(...all),
      count: all.length,
      expected: all.length,
    })
  }
}
