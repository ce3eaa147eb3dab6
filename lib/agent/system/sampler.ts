/**
 * Agent, sampler: reads the node, its workers and its GPUs.
 *
 * In: /proc, or else Node's `os` module and `ps`.
 * Out: values under their names. Invariants: a look costs some dozen small reads, no process and
 * no wait; what cannot be read is left out. GPUs and InfiniBand are sampled asynchronously.
 */
import { existsSync } from 'node:fs'
import { cpus, freemem, loadavg, totalmem } from 'node:os'
import { delimiter, join } from 'node:path'
import { HAS_PROC, procFile, psProcesses, sysPath } from '../../base/platform.ts'
import { SYSTEM_PROCESSES_MAX } from '../limits.ts'
import type { Origin } from '../../record/index.ts'
import type { GpuUser } from '../probes/probe.ts'
import {
  cpuOf, diskOf, memoryOf, networkOf, nodeValues, NODE_NAMES, rankNames, rankValues, rssOf, ticksOf,
  type NodeReading, type RankReading, type Take,
} from './core-system.ts'
import { isUsedBy } from './core-gpus.ts'
import { Gpus, type ReportGpus } from './gpus.ts'
import { Infiniband } from './infiniband.ts'

export class Sampler {
  /** Hardware, not bridges and tunnels, which would count the same bytes again. */
  readonly #hardware = new Map<string, boolean>()
  readonly #gpus: Gpus | null
  readonly #infiniband: Infiniband | null
  readonly #ranks = new Map<string, RankReading>()
  #node: NodeReading

  /** The first rates are since now. */
  constructor(env: NodeJS.ProcessEnv, at: number, report: ReportGpus, infiniband = Infiniband.find()) {
    const nvidia = onPath('nvidia-smi', env)
    this.#gpus = nvidia === null ? null : new Gpus(nvidia, report)
    this.#node = this.#readNode(at)
    this.#infiniband = infiniband
    void infiniband?.sample(() => {})
  }

  /** `workers` live in our pid namespace. */
  sample(workers: readonly Origin[], at: number, take: Take): void {
    const node = this.#readNode(at)
    const values = nodeValues(this.#node, node)
    take(NODE_NAMES.filter((_, i) => Number.isFinite(values[i])), values.filter(Number.isFinite))
    this.#node = node
    const read = rankReader()
    for (const worker of workers) this.#sampleRank(worker, read(worker, at), take)
    const live = new Set(workers.map(({ instance }) => instance))
    for (const instance of this.#ranks.keys()) if (!live.has(instance)) this.#ranks.delete(instance)
    void this.#infiniband?.sample(take)
  }

  /** Those that any of these processes can see. The values come later. */
  sampleGpus(workers: readonly Origin[], users: readonly GpuUser[], at: number, take: Take): void {
    const visible = [...workers.map(({ gpus }) => gpus), ...users.map((user) => user.visible)]
    visible.push(...users.flatMap(({ uuid }) => uuid ?? []))
    const gpus = this.#gpus
    void gpus?.sample(at, visible, (gpu) => {
      take(gpu.names, gpu.values)
      for (const user of users) if (isUsedBy(gpu, user)) user.tell(gpu.health)
    }).then(() => {
      for (const user of users) if (user.uuid !== undefined && gpus.isHidden(user.uuid)) user.tellHidden()
    })
  }

  /** Called once a worker is known, so that its first rate is not since its birth. */
  watch(worker: Origin, at: number): void {
    const reading = rankReader()(worker, at)
    if (reading !== null) this.#ranks.set(worker.instance, reading)
  }

  close(): void {
    this.#gpus?.close()
  }

  #sampleRank(worker: Origin, now: RankReading | null, take: Take): void {
    const before = this.#ranks.get(worker.instance)
    if (now === null) {
      this.#ranks.delete(worker.instance)
      return
    }
    this.#ranks.set(worker.instance, now)
    if (before !== undefined) take(rankNames(worker.rank), rankValues(before, now))
  }

  #readNode(at: number): NodeReading {
    if (!HAS_PROC) return portableReading(at)
    const cpu = cpuOf(procFile('stat'))
    const memory = memoryOf(procFile('meminfo'))
    // In a container the one interface has no device of its own.
    const net = networkOf(procFile('net/dev'), (name) =>
      name === 'eth0' || this.#isHardware(`class/net/${name}/device`))
    const disk = diskOf(procFile('diskstats'), (name) => this.#isHardware(`block/${name}/device`))
    return {
      at, cpuBusy: cpu.busy, cpuAll: cpu.all, load: Number.parseFloat(procFile('loadavg')) || 0,
      memory: memory.used, memoryAll: memory.all, ...net, ...disk,
    }
  }

  #isHardware(path: string): boolean {
    let known = this.#hardware.get(path)
    if (known === undefined) this.#hardware.set(path, known = existsSync(sysPath(path)))
    return known
  }
}

/** Network and disk traffic are unknown. */
function portableReading(at: number): NodeReading {
  const times = cpus().map((core) => core.times)
  const cpuBusy = times.reduce((sum, { user, nice, sys, irq }) => sum + user + nice + sys + irq, 0)
  return {
    at, cpuBusy, cpuAll: times.reduce((sum, { idle }) => sum + idle, cpuBusy) || NaN,
    load: loadavg()[0] ?? NaN, memory: totalmem() - freemem(), memoryAll: totalmem(),
    rx: NaN, tx: NaN, read: NaN, written: NaN,
  }
}

/** Without /proc, one call of `ps` serves all ranks. */
function rankReader(): typeof readRank {
  if (HAS_PROC) return readRank
  const all = psProcesses()
  return (worker, at) => {
    const tree = all.filter(({ pid }) => pid === worker.pid)
    for (const { pid } of tree) tree.push(...all.filter(({ parent }) => parent === pid))
    const sum = (field: 'cpuTicks' | 'rssBytes'): number => tree.reduce((total, one) => total + one[field], 0)
    return tree.length === 0 ? null : { at, ticks: sum('cpuTicks'), rss: sum('rssBytes') }
  }
}

/** The worker with its children, as far as its first thread has started them. */
function readRank({ pid, procStart }: Origin, at: number): RankReading | null {
  let ticks = 0
  let rss = 0
  const pids = [pid]
  for (let i = 0; i < pids.length && i < SYSTEM_PROCESSES_MAX; i++) {
    const one = pids[i]!
    const own = ticksOf(procFile(`${one}/stat`), i === 0 ? procStart : null)
    if (own === null) return null
    ticks += own
    rss += rssOf(procFile(`${one}/status`))
    for (const child of procFile(`${one}/task/${one}/children`).split(' ')) {
      if (child !== '') pids.push(Number(child))
    }
  }
  return { at, ticks, rss }
}

function onPath(name: string, env: NodeJS.ProcessEnv): string | null {
  const places = (env['PATH'] ?? '').split(delimiter).map((dir) => join(dir || '.', name))
  return places.find((path) => existsSync(path)) ?? null
}
