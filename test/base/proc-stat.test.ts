import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseProcStat } from '../../lib/base/proc-stat.ts'

test('fields are counted from the end of the name', () => {
  const numbered = Array.from({ length: 49 }, (_, at) => at + 4).join(' ')
  expect(parseProcStat(`7 (a) (b c) Z ${numbered}\n`)).toEqual({
    name: 'a) (b c',
    state: 'Z',
    parent: 4,
    group: 5,
    terminal: 7,
    foregroundGroup: 8,
    cpuTicks: 14 + 15 + 16 + 17,
    start: 22,
    waitStatus: 52,
  })
  expect(parseProcStat('')).toBeNull()
})

test.runIf(process.platform === 'linux')('the kernel names the same parent as Node', () => {
  expect(parseProcStat(readFileSync('/proc/self/stat', 'latin1'))?.parent).toBe(process.ppid)
})
