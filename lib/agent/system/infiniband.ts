/** Samples RDMA traffic (InfiniBand, RoCE, EFA), which bypasses the counters in /proc/net/dev. */
import { existsSync, readdirSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { monotonicMs } from '../../base/clock.ts'
import { sysPath } from '../../base/platform.ts'
import { INFINIBAND_PORTS_MAX } from '../limits.ts'
import type { Take } from './core-system.ts'

const NAMES = ['sys/infiniband/rx', 'sys/infiniband/tx']

/**
 * The receive and transmit counters of a port, in order of preference. The standard ones count 4-byte words
 * (Linux, Documentation/ABI/stable/sysfs-class-infiniband). Drivers without them, such as EFA, count bytes.
 */
const LAYOUTS = [
  { files: ['counters/port_rcv_data', 'counters/port_xmit_data'], unitBytes: 4 },
  { files: ['hw_counters/rx_bytes', 'hw_counters/tx_bytes'], unitBytes: 1 },
]

interface Counter {
  path: string
  /** Index in NAMES. */
  direction: number
  unitBytes: number
  /** NaN if the last read failed. */
  last: number
}

export class Infiniband {
  readonly #counters: Counter[]
  readonly #now: () => number
  #lastAt: number | null = null
  #isBusy = false

  private constructor(counters: Counter[], now: () => number) {
    this.#counters = counters
    this.#now = now
  }

  /** Null on a host without RDMA counters, which then costs nothing per sample. */
  static find(root = sysPath('class/infiniband'), now = monotonicMs): Infiniband | null {
    const ports = entries(root).flatMap((device) => entries(join(device, 'ports')))
    const counters = ports.slice(0, INFINIBAND_PORTS_MAX).flatMap((port) => {
      const layout = LAYOUTS.find(({ files }) => existsSync(join(port, files[0]!)))
      if (layout === undefined) return []
      const { files, unitBytes } = layout
      return files.map((file, direction) => ({ path: join(port, file), direction, unitBytes, last: NaN }))
    })
    return counters.length === 0 ? null : new Infiniband(counters, now)
  }

  /**
   * Reports bytes per second of all ports since the previous call; the first call only sets the baseline.
   * Reads are asynchronous because each may wait for the adapter's firmware. Never rejects.
   */
  async sample(take: Take): Promise<void> {
    if (this.#isBusy) return
    this.#isBusy = true
    const [before, at] = [this.#lastAt, this.#now()]
    const bytes = [0, 0]
    let isMeasured = false
    for (const counter of this.#counters) {
      const value = Number.parseInt(await readFile(counter.path, 'latin1').catch(() => ''), 10)
      const growth = value - counter.last
      counter.last = value
      isMeasured ||= !Number.isNaN(growth)
      // A counter that was reset or is unreadable must not cancel out the other ports.
      if (growth > 0) bytes[counter.direction]! += growth * counter.unitBytes
    }
    this.#lastAt = at
    this.#isBusy = false
    if (before === null || !isMeasured) return
    const seconds = Math.max(1, at - before) / 1000
    const rates = bytes.map((total) => Math.round(total / seconds))
    take(NAMES, rates)
  }
}

function entries(dir: string): string[] {
  try {
    return readdirSync(dir).map((name) => join(dir, name))
  } catch {
    return []
  }
}
