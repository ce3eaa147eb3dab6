import { expect, it } from 'vitest'
import { gpusOf } from '../../lib/agent/system/core-gpus.ts'
import { NODE_NAMES, nodeValues, rssOf } from '../../lib/agent/system/core-system.ts'

it('reports each node counter as a rate under its own name', () => {
  const before = {
    at: 1000,
    cpuBusy: 10,
    cpuAll: 100,
    load: 0,
    memory: 0,
    memoryAll: 0,
    rx: 10,
    tx: 20,
    read: 30,
    written: 40,
  }
  const now = {
    at: 3000,
    cpuBusy: 60,
    cpuAll: 300,
    load: 2,
    memory: 5,
    memoryAll: 8,
    rx: 30,
    tx: 60,
    read: 90,
    written: 120,
  }
  expect(Object.fromEntries(nodeValues(before, now).map((value, i) => [NODE_NAMES[i], value]))).toEqual({
    'sys/cpu': 25,
    'sys/load': 2,
    'sys/memory': 5,
    'sys/memory/total': 8,
    'sys/network/rx': 10,
    'sys/network/tx': 20,
    'sys/disk/read': 30,
    'sys/disk/write': 40,
  })
})

it('counts no memory for a zombie, whose status has no VmRSS', () => {
  expect(rssOf('Name:\tpython\nVmRSS:\t  12 kB\n')).toBe(12 * 1024)
  expect(rssOf('Name:\tpython\nState:\tZ (zombie)\n')).toBe(0)
})

it('skips a header and a cut line of nvidia-smi', () => {
  expect(gpusOf('index, gpu, used, total, power, temperature\n0, 37, 10')).toEqual([])
})
