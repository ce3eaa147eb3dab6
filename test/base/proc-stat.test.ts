import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { parseProcStat, parsePs } from '../../lib/base/proc-stat.ts'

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

test('the output of ps is read in the formats of macOS and Linux, without zombies', () => {
  const text =
    '  7     1 Ss+  2048 123:04.56 /usr/bin/python3 a.py\n 8 7 Z 0 0:00.00 <defunct>\n9 7 R 1 1-02:00:03 sh\n'
  expect(parsePs(text).map((one) => [one.pid, one.parent, one.name, one.cpuTicks, one.rssBytes])).toEqual([
    [7, 1, 'python3', 738_456, 2 ** 21],
    [9, 7, 'sh', 9_360_300, 1024],
  ])
})
