// What the agent of a DDP rank observes: the probe's counters, /proc, timing samples and replica checksums.
import { randomBytes } from 'node:crypto'
import { importDist } from '../kit.js'

const { ObservationEncoder } = await importDist('wire/index.js')

/** The part of a step in which a rank computes, and in which the straggler does. The rest is waiting. */
const [COMPUTE_SHARE, SLOW_COMPUTE_SHARE] = [0.3, 0.9]
const [DATA_MS, GC_MS] = [0.37, 0.01]
/** As in _diagnosis/limits.py. */
const REPLICA_EVERY_STEPS = 25

const rounded = (ms) => Math.round(100 * ms) / 100

export class SimulatedProbe {
  encoder = new ObservationEncoder()
  #steps = 0
  #computeMs = 0
  #nextRecord = 0

  /** @param slowFromStep From this step on, the rank computes three times as long as the others. */
  constructor({ instance, node, pid, rank, worldSize, startedAt, meeting }, stepMs, slowFromStep) {
    const [id, start] = [randomBytes(16).toString('hex'), JSON.stringify([meeting, 29500])]
    const role = 'default'
    this.identity = { id, host: node, pid, rank, worldSize, role, start, journal: instance, startedAt }
    this.stepMs = stepMs
    this.slowFromStep = slowFromStep
  }

  /** The entry of a heartbeat after `steps` steps, the first of which began at `begun`. */
  observe(steps, begun, alive) {
    const records = this.#advance(steps, Math.round(begun + steps * this.stepMs))
    const wallMs = steps * this.stepMs + Math.random()
    const stepping = steps > 0 && {
      stepOffset: 0,
      stepAt: begun + wallMs,
      firstStepAt: begun + this.stepMs + 0.5,
      finiteStep: steps - 1,
    }
    const counters = {
      steps,
      batches: steps,
      forwards: steps,
      backwards: steps,
      collectives: 4 * steps,
      waiting: 0,
      loading: 0,
      compiling: 0,
      group: 2,
      logging: 1,
      exited: alive ? 0 : 1,
      wallMs,
      dataMs: DATA_MS * steps,
      gcMs: GC_MS * steps,
      computeMs: this.#computeMs,
      waitMs: wallMs - this.#computeMs,
      compileMs: 0,
      watched: 1,
      cuda: 1,
      timeoutMs: 600_000,
      left: 0,
      resumed: 0,
      ...stepping,
    }
    const cpuMs = Math.round(wallMs)
    const os = { state: 'R', cpuMs, mainCpuMs: cpuMs, runDelayMs: steps, rssBytes: 6e9, ioBytes: 9e4 * steps }
    if (!alive) os.exit = 0
    return this.encoder.encode({ identity: this.identity, alive, counters, os, records })
  }

  #advance(steps, at) {
    const [records, samples] = [[], []]
    for (; this.#steps < steps; this.#steps++) {
      const step = this.#steps
      const share = (step < this.slowFromStep ? COMPUTE_SHARE : SLOW_COMPUTE_SHARE) + Math.random() / 100
      const compute = rounded(share * this.stepMs)
      const wait = rounded(this.stepMs - compute - DATA_MS - GC_MS)
      this.#computeMs += compute
      samples.push([step, 1, this.stepMs, DATA_MS, GC_MS, compute, wait, 0])
      if (step % REPLICA_EVERY_STEPS !== 0) continue
      const [check, group] = [step / REPLICA_EVERY_STEPS, { id: 7, size: this.identity.worldSize }]
      const checksums = { parameters: Math.sin(step + 1), gradients: Math.cos(step + 1) }
      records.push({ type: 'replica', at, step, check, layout: 2_718_281_828, group, ...checksums })
    }
    if (samples.length > 0) records.push({ type: 'timing', at, step: steps, clock: 'cuda', samples })
    return records.map((record) => [this.#nextRecord++, JSON.stringify(record)])
  }
}
