/** Runs today's detectors over a trace that record.js has stored. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { brotliDecompressSync } from 'node:zlib'
import { expect } from 'vitest'
import { Engine, type EngineOptions } from '../../../lib/diagnosis/engine/engine.ts'
import { createDetectors } from '../../../lib/diagnosis/index.ts'
import type { Finding } from '../../../lib/record/diagnosis.ts'
import { Findings } from '../../../lib/state/metadata/findings.ts'

type SourceName = 'failures' | 'ending' | 'loggedAt' | 'loggedNonfinite' | 'paces'
type Sources = { [Name in SourceName]: ReturnType<NonNullable<EngineOptions[Name]>> }
type Event =
  | { observed: Parameters<Engine['processes']['observe']> }
  | { now: number; final: boolean; sources: Sources }
type Trace = [Pick<EngineOptions, 'openedAt' | 'onHang'>, ...Event[]]

const restoreNonfinite = (_: string, value: { nonfinite?: unknown } | null): unknown =>
  typeof value?.nonfinite === 'string' ? Number(value.nonfinite) : value

/** Returns the stored findings, and whether a detector asked to abort the job. */
export function replay(name: string): { findings: Finding[]; isAborted: boolean } {
  const text = brotliDecompressSync(readFileSync(join(import.meta.dirname, `${name}.jsonl.br`))).toString()
  const [start, ...events] = text
    .split('\n')
    .map((line) => JSON.parse(line, line.includes('{"nonfinite":') ? restoreNonfinite : undefined)) as Trace
  const stored = new Findings()
  let sources: Sources
  let isAborted = false
  const engine = new Engine({
    ...start,
    detectors: createDetectors(),
    stored,
    failures: () => sources.failures,
    ending: () => sources.ending,
    loggedAt: () => sources.loggedAt,
    loggedNonfinite: () => sources.loggedNonfinite,
    paces: () => sources.paces,
  })
  for (const event of events) {
    if ('observed' in event) {
      engine.processes.observe(...event.observed)
      continue
    }
    sources = event.sources
    const { findings, requests, problems } = engine.check(event.now, event.final)
    expect(problems).toEqual([])
    for (const finding of findings) stored.take(finding)
    isAborted ||= requests.some(({ action }) => action === 'abort')
  }
  expect(engine.processes.isEmpty).toBe(false)
  return { findings: stored.list(), isAborted }
}
