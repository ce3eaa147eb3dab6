/** Reads the counters and records of one probe. Its files may be damaged, or vanish at any moment. */
import { closeSync, fstatSync, readdirSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { monotonicMs } from '../../base/clock.ts'
import { openOwn, readOwn } from '../../base/files.ts'
import { statOf } from '../../base/platform.ts'
import { parseRecord } from '../../diagnosis/engine/processes.ts'
import type { GpuHealth, Observation, ProbeRequest } from '../../record/diagnosis.ts'
import { secretsOf } from '../../record/secret-names.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import { ObservationEncoder } from '../../wire/index.ts'
import { ProbeControl } from './control.ts'
import { RecordQueue } from './core-record-queue.ts'
import { exitStatus, watchExit } from './exit-status.ts'
import { presenceOf, type Presence, type ProbeHeader } from './identity.ts'
import { COUNTERS_MAX, RECORDS_FILE_BYTES_MAX } from './limits.ts'
import { processFacts } from './process-facts.ts'

/** Between the numbers of two lines there is room for this many records that the agent adds itself. */
const NUMBERS_PER_BYTE = 64

export function readCounters(directory: string, names: readonly string[]): Record<string, number> {
  const bytes = readOwn(join(directory, 'counters'), 8 * COUNTERS_MAX)
  const present: [string, number][] = []
  names.forEach((name, i) => {
    const value = 8 * (i + 1) <= bytes.length ? bytes.readDoubleLE(8 * i) : NaN
    if (Number.isFinite(value)) present.push([name, value])
  })
  return Object.fromEntries(present)
}

/** A process that trains on a GPU. */
export interface GpuUser {
  /** Its CUDA_VISIBLE_DEVICES, and the number of its GPU among those. */
  visible: string | undefined
  device: number
  /** As nvidia-smi prints it. Absent before PyTorch 2.5, and for a MIG instance. */
  uuid?: string
  tell(health: GpuHealth): void
  /** The agent cannot see its GPU. */
  tellHidden(): void
}

const HIDDEN_GPU = JSON.stringify({
  type: 'disabled',
  check: 'gpu_metrics',
  reason: "the node's agent cannot see this rank's GPU; with Slurm, use --gpus-per-node or --gpu-bind=none",
})

export class Probe {
  readonly directory: string
  readonly records = new RecordQueue()
  readonly encoder = new ObservationEncoder()
  header: ProbeHeader
  presence: Presence = { alive: true, pid: null }
  /** The process turned out to be no rank. */
  isWithdrawn = false
  /** What the present connection knows about its end. */
  end: 'unsent' | 'sent' | 'received' = 'unsent'
  gpuUser: GpuUser | null = null
  readonly #since: number
  #counters: Observation['counters'] = {}
  #os: Observation['os'] = {}
  #control: ProbeControl | null = null
  #file = 0
  #offset = 0

  /** @param since Records before this time (ms since the epoch) belong to an earlier run of the process. */
  constructor(directory: string, header: ProbeHeader, since: number) {
    this.directory = directory
    this.header = header
    this.#since = since
  }

  /** Nothing about it will change any more. */
  get isOver(): boolean {
    return this.presence.alive === false || this.isWithdrawn
  }

  /** It has done nothing that only a rank does. */
  get isIdle(): boolean {
    const { steps = 0, group = 0 } = this.#counters
    return steps === 0 && group === 0 && this.header.identity.journal === undefined
  }

  /** The process has removed its directory: it was no rank, or it has exited without a supervisor. */
  vanished(): void {
    this.isWithdrawn = this.isIdle
    this.presence = { alive: false, pid: null }
    this.#counters = { ...this.#counters, exited: 1 }
  }

  /** @throws The system's error if a file cannot be read. */
  read(): void {
    // First, so that nothing can follow the records of a process that is found dead.
    const stat = this.header.isPidOurs ? statOf(this.header.identity.pid) : null
    this.presence = presenceOf(this.directory, this.header, stat)
    if (this.presence.pid !== null) this.#os = processFacts(this.presence.pid, stat)
    // The exit status of a process that has gone on to another run says nothing about this one. For a live
    // process, the counters at the end of this method tell that soon enough.
    const isUnsure = this.presence.alive !== true || this.#counters['left'] === 1
    const hasLeft = isUnsure && readCounters(this.directory, this.header.counters)['left'] === 1
    if (hasLeft) this.presence = { alive: false, pid: null }
    else this.#readExit()
    this.#readRecords()
    const answers = this.#control?.poll(monotonicMs()) ?? []
    for (const answer of answers) this.records.add(answer.type, JSON.stringify(answer))
    this.#counters = readCounters(this.directory, this.header.counters)
    if (this.presence.alive === null && this.#counters['exited'] === 1) this.presence.alive = false
    if (!isUnsure && this.#counters['left'] === 1) this.read()
  }

  request(action: ProbeRequest['action']): void {
    const { directory, presence } = this
    this.#control ??= new ProbeControl({ directory, pid: presence.pid, procStart: this.header.procStart })
    this.#control.request(action)
  }

  /** @param chars How much of its records may be included. */
  observation(chars: number): Observation {
    const records = this.records.take(chars)
    // A detector that sees a process dead must have all its records.
    const isEnd = this.isOver && !this.records.hasUnsent
    if (isEnd && this.end === 'unsent') this.end = 'sent'
    const { identity } = this.header
    const observation = { identity, alive: !isEnd, counters: this.#counters, os: this.#os, records }
    return this.isWithdrawn ? { ...observation, withdrawn: true } : observation
  }

  /** A process counts as alive until the kernel has its exit status. */
  #readExit(): void {
    const { alive, pid } = this.presence
    if (alive === true && pid !== null) watchExit(this.directory, pid)
    if (alive !== false) return
    const hasExited = readCounters(this.directory, this.header.counters)['exited'] === 1
    const status = exitStatus(this.directory, monotonicMs(), hasExited)
    if (status === null) this.presence = { alive: true, pid: null }
    else this.#os = { ...this.#os, ...status }
  }

  #readRecords(): void {
    const files = readdirSync(this.directory)
      .map((name) => Number(/^records-(\d{1,7})\.jsonl$/.exec(name)?.[1]))
      .filter((file) => file >= this.#file)
    for (const file of files.sort((a, b) => a - b)) {
      if (file !== this.#file) [this.#file, this.#offset] = [file, 0]
      const bytes = readFrom(join(this.directory, `records-${file}.jsonl`), this.#offset)
      // A line without its newline is still being written.
      for (let start = 0, end; (end = bytes.indexOf('\n', start)) >= 0; start = end + 1) {
        this.#offset += end + 1 - start
        this.#addLine(bytes.toString('utf8', start, end))
      }
    }
  }

  #addLine(json: string): void {
    const record = parseRecord(json)
    if (record === null || Number(record['at']) < this.#since) return
    if (record.type === 'device') {
      let isHidden = false
      this.gpuUser = {
        visible: typeof record['visible'] === 'string' ? record['visible'] : undefined,
        device: Number(record['index']),
        ...(typeof record['uuid'] === 'string' && { uuid: record['uuid'] }),
        tellHidden: () => {
          if (!isHidden && !this.isOver) this.records.add('disabled', HIDDEN_GPU)
          isHidden = true
        },
        tell: (health) => {
          if (!this.isOver) this.records.add('gpu', JSON.stringify({ type: 'gpu', ...health }))
        },
      }
    }
    const place = this.#file * RECORDS_FILE_BYTES_MAX + this.#offset
    // Only this node knows the credentials in its environment, and exceptions tend to quote them.
    const isCrash = record.type === 'crash'
    const safe = isCrash ? JSON.stringify(withoutSecrets(record, secretsOf(process.env))) : json
    this.records.add(record.type, safe, place * NUMBERS_PER_BYTE)
  }
}

function readFrom(path: string, offset: number): Buffer {
  const fd = openOwn(path, 'r')
  try {
    const bytes = Buffer.alloc(Math.max(0, Math.min(fstatSync(fd).size, RECORDS_FILE_BYTES_MAX) - offset))
    return bytes.length === 0 ? bytes : bytes.subarray(0, readSync(fd, bytes, 0, bytes.length, offset))
  } finally {
    closeSync(fd)
  }
}
