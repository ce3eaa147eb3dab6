/** Feeds observations to the numerics detectors through the engine, as the aggregator does. */
import { Engine } from '../../lib/diagnosis/engine/engine.ts'
import { DriftDetector } from '../../lib/diagnosis/numerics/drift.ts'
import { DuplicateDataDetector } from '../../lib/diagnosis/numerics/duplicate-data.ts'
import { MemoryLeakDetector } from '../../lib/diagnosis/numerics/memory-leak.ts'
import { NonfiniteDetector } from '../../lib/diagnosis/numerics/nonfinite.ts'
import type { Finding, Observation, ProbeRecord } from '../../lib/record/diagnosis.ts'
import type { Mesh } from '../../lib/record/index.ts'
import type { LoggedNonfinite } from '../../lib/record/nonfinite.ts'
import { Findings } from '../../lib/state/metadata/findings.ts'

type Seen = Partial<Pick<Observation, 'counters' | 'os'>> & { records?: ProbeRecord[] }

export class Job {
  now = 1_700_000_000_000
  logged: LoggedNonfinite[] = []
  readonly #ledger = new Findings()
  readonly #worldSize: number
  readonly #mesh: Mesh | undefined
  readonly #startedAt = this.now
  #number = 0
  readonly #engine = new Engine({
    detectors: [NonfiniteDetector, DriftDetector, DuplicateDataDetector, MemoryLeakDetector].map(
      (Detector) => new Detector(),
    ),
    stored: this.#ledger,
    openedAt: this.now,
    failures: () => [],
    loggedNonfinite: () => this.logged,
    onHang: 'report',
  })

  constructor(worldSize: number, mesh?: Mesh) {
    this.#worldSize = worldSize
    this.#mesh = mesh
  }

  /** One heartbeat of every rank for which `see` returns something, then a check. Returns all findings. */
  tick(see: (rank: number) => Seen | null = () => null, { ms = 1000, final = false } = {}): Finding[] {
    this.now += ms
    const [worldSize, startedAt, mesh] = [this.#worldSize, this.#startedAt, this.#mesh]
    for (let rank = 0; rank < worldSize; rank++) {
      const seen = see(rank)
      if (seen === null) continue
      const { counters = {}, os = {}, records = [] } = seen
      const identity = { id: `p${rank}`, host: 'h', pid: rank, rank, worldSize, role: 'default', startedAt }
      const observation: Observation = {
        identity: { ...identity, ...(mesh && { mesh }) },
        alive: true,
        counters,
        os,
        records: records.map((record) => [this.#number++, JSON.stringify(record)]),
      }
      this.#engine.processes.observe(observation, this.now)
    }
    const { findings, problems } = this.#engine.check(this.now, final)
    if (problems.length > 0) throw new Error(problems.join('\n'))
    for (const finding of findings) this.#ledger.take(finding)
    return this.#ledger.list()
  }
}
