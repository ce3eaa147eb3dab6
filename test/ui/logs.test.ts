import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { consolePath } from '../../lib/ledger/run-paths.ts'
import { blockLine } from '../../lib/query/streams/core-collapse.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { StepClock } from '../../lib/ui/model/core-clock.ts'
import { RunConsole } from '../../lib/ui/server/console.ts'
import type { LinesAsked } from '../../lib/ui/types.ts'
import { scratch } from '../journal/helpers.ts'

it('a log beyond the capacity keeps its newest lines, and jumps still reach the oldest', () => {
  const dir = scratch('disk')
  const lines = Array.from({ length: 6000 }, (_, time) => ({
    time,
    ranks: [0],
    stream: null,
    line: `${time}`,
  }))
  mkdirSync(consolePath(dir))
  writeFileSync(join(consolePath(dir), 'collapsed.jsonl'), lines.map(blockLine).join(''))
  const log = new RunConsole(dir, { ranks: 1, state: 'ended', updatedAt: 1 } as RunStatus, Infinity, 1000)
  const clock = new StepClock([0, 8192], [0, 8192])
  const ask = (options: Partial<LinesAsked>): string[] => {
    Array.from(log.read())
    const asked = { text: '', rank: null, first: null, step: null, most: 2, ...options }
    const answer = log.answer(asked, clock, () => null, false)
    expect(answer.isCut).toBe(true)
    return answer.isPart ? ask(options) : answer.lines.map(({ line }) => line)
  }
  expect(ask({})).toEqual(['5998', '5999'])
  expect(ask({ step: 100 })).toEqual(['100', '101'])
  expect(ask({ around: 3000 })).toEqual(['2999', '3000'])
  expect(ask({ text: '777' })).toEqual(['4777', '5777'])
})

it('shows no terminal escape codes', () => {
  const dir = scratch('disk')
  const link = '\x1b]8;;file:///a\x1b\\'
  const line = `\x1b[K\x1b[?25l\x1b[1;34m1/3\x1b(B\x1b[m ${link}[K]\x1b]8;;\x07\x1b[2A`
  mkdirSync(consolePath(dir))
  const stored = blockLine({ time: 0, ranks: [0], stream: null, line })
  writeFileSync(join(consolePath(dir), 'collapsed.jsonl'), stored)
  const log = new RunConsole(dir, { ranks: 1, state: 'ended', updatedAt: 1 } as RunStatus, Infinity, 1000)
  Array.from(log.read())
  const asked = { text: '', rank: null, first: null, step: null, most: 2 }
  const { lines } = log.answer(asked, new StepClock([0, 1], [0, 1]), () => null, false)
  expect(lines.map((one) => one.line)).toEqual(['1/3 [K]'])
})
