/** RDMA traffic, from a directory laid out like /sys/class/infiniband. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Infiniband } from '../../lib/agent/system/infiniband.ts'
import { Sampler } from '../../lib/agent/system/sampler.ts'

const [RX, TX] = ['mlx5_0/ports/1/counters/port_rcv_data', 'mlx5_0/ports/1/counters/port_xmit_data']
const [EFA_RX, EFA_TX] = ['rdmap0/ports/1/hw_counters/rx_bytes', 'rdmap0/ports/1/hw_counters/tx_bytes']

let root: string
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'rz-infiniband-'))
})
afterEach(() => rmSync(root, { recursive: true }))

function write(counters: Record<string, number | string>): void {
  for (const [file, value] of Object.entries(counters)) {
    mkdirSync(dirname(join(root, file)), { recursive: true })
    writeFileSync(join(root, file), `${value}\n`)
  }
}

test('rates are in bytes per second, through resets and unreadable counters', async () => {
  write({ [RX]: 1e12, [TX]: 500, [EFA_RX]: 0, [EFA_TX]: 0 })
  let now = 0
  const infiniband = Infiniband.find(root, () => (now += 10_000))!
  const sample = async (counters = {}): Promise<readonly number[] | null> => {
    write(counters)
    let rates = null
    await infiniband.sample((_, values) => void (rates = values))
    return rates
  }
  expect(await sample()).toBeNull()
  expect(await sample({ [RX]: 1e12 + 1000, [TX]: 600, [EFA_RX]: 70, [EFA_TX]: 30 })).toEqual([407, 43])
  expect(await sample({ [RX]: 5, [TX]: 'N/A (no PMA)', [EFA_RX]: 170 })).toEqual([10, 0])
  expect(await sample({ [RX]: 15, [TX]: 1e9 })).toEqual([4, 0])
})

test('a host without RDMA counters has no sampler', () => {
  expect(Infiniband.find(join(root, 'missing'))).toBeNull()
  write({ 'rxe0/ports/1/hw_counters/sent_pkts': 1 })
  expect(Infiniband.find(root)).toBeNull()
})

test("the node's samples include the traffic", async () => {
  write({ [RX]: 0, [TX]: 0 })
  const sampler = new Sampler({ PATH: root }, 0, () => {}, Infiniband.find(root))
  const seen = new Set<string>()
  const sample = (): string[] => {
    sampler.sample([], 1, (names) => names.forEach((name) => seen.add(name)))
    return [...seen]
  }
  await expect.poll(sample).toEqual(expect.arrayContaining(['sys/infiniband/rx', 'sys/infiniband/tx']))
})
