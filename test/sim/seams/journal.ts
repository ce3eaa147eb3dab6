/**
 * lib/journal: the real writer and reader, over files in memory. What an owner writes is read back here by a
 * decoder that shares no code with theirs, and is the truth that the laws compare with.
 */
import { encodeHeader, OWNER } from '../../../lib/journal/format.ts'
import { openReader as openReal } from '../../../lib/journal/reader.ts'
import type { JournalReader } from '../../../lib/journal/types.ts'
import { Writer } from '../../../lib/journal/writer.ts'
import { Kind } from '../../../lib/record/index.ts'
import type { Sender } from '../../state/sender.ts'
import { context, diskOf, me } from '../context.ts'
import type { Process } from '../world.ts'
import { openSync } from './fs.ts'

export { markApart, markConflict } from '../../../lib/journal/apart.ts'
export { isStandby, listJournals, listStandbys } from '../../../lib/journal/reader.ts'
export { bootId, livesAs, pidNamespace, procStart } from './process.ts'
export { removeFile } from './process.ts'

export const shmDir = (): string => '/dev/shm/rankzero'
export const isInMemory = (directory: string): boolean => directory.startsWith('/dev/shm/')
export const pendingDirs = (dir: string): string[] => [`${dir}/.pending`, '/home/pending']
export const newInstanceId = (): string => context().world.random.hex(16)
export const createJournal = (): never => { throw new Error('the simulator opens journals itself') }

/** So small that laps are common. */
const RING_BYTES_MAX = 8192
/** One owner in so many cannot map its journal: it has no ring, and its header is as old as its last tick. */
const UNMAPPED = 4
const HEAD_BYTES = 40

interface Spot { bytes: Buffer; at: number }

function sizeAt(bytes: Buffer, at: number): number {
  const size = bytes.readUInt32LE(at + 4)
  if (size < HEAD_BYTES) throw new Error(`a record of ${size} bytes at ${at}`)
  return size
}

export class Journal {
  readonly sender: Sender
  readonly owner: Process
  readonly path: string
  /** Damaged records, by seq. */
  readonly damaged = new Set<number>()
  /** As far as the laws have judged. */
  trimmed = 0
  closed = false
  readonly #writer: Writer
  readonly #file: Buffer
  readonly #cells: Float64Array
  readonly #base: number
  readonly #ringBytes: number
  readonly #layouts = new Map<string, number>()
  /** Where the next record lies, in the ring and in each segment. */
  #head = 0
  readonly #ends = new Map<string, number>()
  #last: Spot | null = null

  constructor(sender: Sender, owner: Process, capacity: number) {
    this.sender = sender
    this.owner = owner
    this.path = `${shmDir()}/${sender.instance}.jnl`
    const isMapped = parseInt(sender.instance.slice(0, 8), 16) % UNMAPPED !== 0
    this.#ringBytes = isMapped ? Math.min(RING_BYTES_MAX, capacity >> 4 << 3) : 0
    const directories = [shmDir(), ...pendingDirs(sender.origin.dir)]
    const page = encodeHeader({ origin: sender.origin, ringBytes: this.#ringBytes, directories, lockMode: 0 })
    this.#base = page.length
    const map = new ArrayBuffer(page.length + this.#ringBytes)
    this.#file = Buffer.from(map)
    this.#file.set(page)
    this.#cells = new Float64Array(map)
    const { shm } = owner.node
    for (const one of ['/dev', '/dev/shm', shmDir()]) shm.directories.add(one)
    shm.files.set(this.path, { bytes: this.#file, size: map.byteLength, synced: null })
    this.#writer = this.#inside(() => new Writer({
      instance: sender.instance, path: this.path, map: isMapped ? map : null, headerBytes: page.length,
      fd: isMapped ? -1 : openSync(this.path, 'r+'), directories, overflowCap: capacity, options: null,
      mayUse: () => true, release: () => {},
    }))
  }

  get lost(): number { return this.#writer.lost }
  get refused(): number { return 0 }
  get beatAt(): number { return this.#inside(() => this.#writer.beat()) }
  get run(): string | null { return this.#inside(() => this.#writer.runId()) ?? this.sender.origin.run }

  log(
    values: Record<string, number>, stepOf: number, o: { weight?: number; time: number; mark?: number },
  ): void {
    const names = Object.keys(values)
    const key = names.join('\n')
    const { lost } = this
    this.#write((writer) => {
      const id = this.#layouts.get(key) ?? this.#layouts.size
      if (!this.#layouts.has(key)) writer.define(id, names, o.time)
      this.#layouts.set(key, id)
      const at = writer.begin(names.length, o.weight !== undefined, o.mark !== undefined)
      if (at < 0) return writer.drop(id, names.length)
      for (const [i, name] of names.entries()) writer.f64[at + i] = values[name]!
      writer.commit(id, names.length, stepOf, o.weight ?? NaN, o.time, o.mark)
    })
    if (this.lost > lost) return
    const { layouts, records } = this.sender
    const record = records.at(-1)
    const written = record?.kind === Kind.values
      ? [layouts[record.layout]!.join('\n'), record.step, record.weight, record.time, record.mark,
        ...record.values] : []
    const logged = [key, stepOf, o.weight ?? NaN, o.time, o.mark, ...Object.values(values)]
    if (logged.length === written.length && logged.every((one, i) => Object.is(one, written[i]))) return
    context().laws.broken('what is logged is written', `${logged.join(' ')} became ${written.join(' ')}`)
  }

  say(kind: Exclude<Kind, typeof Kind.values>, body: object, time: number): void {
    this.#write((writer) => void writer.payload(kind, body, time))
  }

  report(time: number): void {
    this.#write((writer) => writer.tick(time))
  }

  /**
   * The last record, in its body; returns its seq. Null: what no header tells of is a torn write to
   * all who read it, and a dead owner's header may be old.
   */
  damage(): number | null {
    if (this.owner.alive) this.report(context().world.wall(this.owner.node))
    else if (this.#ringBytes === 0) return null
    const { bytes, at } = this.#last!
    bytes[at + HEAD_BYTES]! ^= 1
    this.damaged.add(this.sender.seq)
    return this.sender.seq
  }

  pointsOf(seq: number): number {
    const record = this.sender.records[seq - 1]
    return record?.kind === Kind.values ? record.values.length : 0
  }

  #inside<T>(act: () => T): T {
    return context().world.whole(this.owner, act)
  }

  #write(act: (writer: Writer) => void): void {
    this.#inside(() => act(this.#writer))
    const found = [...this.#newInRing(), ...this.#newInSegments()]
    const seqOf = ({ bytes, at }: Spot): number => bytes.readUIntLE(at + 8, 6)
    for (const spot of found.sort((a, b) => seqOf(a) - seqOf(b))) this.#believe(spot)
  }

  #newInRing(): Spot[] {
    const found: Spot[] = []
    while (this.#ringBytes > 0 && this.#head < this.#cells[OWNER.head]!) {
      const place = this.#head % this.#ringBytes
      if (this.#ringBytes - place < HEAD_BYTES) {
        this.#head += this.#ringBytes - place
        continue
      }
      const at = this.#base + place
      if (this.#file[at + 14] !== Kind.pad) found.push({ bytes: this.#file, at })
      this.#head += sizeAt(this.#file, at)
    }
    return found
  }

  #newInSegments(): Spot[] {
    const found: Spot[] = []
    const { node } = this.owner
    const { shared } = context().world
    for (const [path, { bytes, size }] of [node.shm, node.disk, shared].flatMap(({ files }) => [...files])) {
      if (!path.endsWith('.seg') || !path.includes(`/${this.sender.instance}.`)) continue
      let at = this.#ends.get(path) ?? 0
      for (; at < size; at += sizeAt(bytes, at)) found.push({ bytes, at })
      this.#ends.set(path, at)
    }
    return found
  }

  /** docs/contributing/journal.md, "Record". */
  #believe(spot: Spot): void {
    const { bytes, at } = spot
    const { sender } = this
    const seq = sender.seq + 1
    if (bytes.readUIntLE(at + 8, 6) !== seq) throw new Error(`${this.path}: record ${seq} is not there`)
    const kind = bytes[at + 14] as Kind
    const [layout, count] = [bytes.readUInt32LE(at + 16), bytes.readUInt32LE(at + 20)]
    const [step, time] = [bytes.readDoubleLE(at + 24), bytes.readDoubleLE(at + 32)]
    this.#last = spot
    if (kind === Kind.values) {
      const weighted = bytes[at + 15]! & 1
      const weight = weighted === 1 ? bytes.readDoubleLE(at + HEAD_BYTES) : NaN
      const marked = (bytes[at + 15]! >> 1) & 1
      const mark = marked === 1 ? { mark: bytes.readDoubleLE(at + HEAD_BYTES + 8 * weighted) } : {}
      const from = at + HEAD_BYTES + 8 * (weighted + marked)
      const values = Array.from({ length: count }, (_, i) => bytes.readDoubleLE(from + 8 * i))
      sender.records.push({ seq, kind, layout, step, weight, time, values, ...mark })
      sender.logged += count
      return
    }
    const body = JSON.parse(bytes.toString('utf8', at + HEAD_BYTES, at + HEAD_BYTES + count)) as object
    if (kind === Kind.layout) sender.layouts[layout] = (body as { names: string[] }).names
    sender.records.push({ seq, kind, time, body })
  }
}

/** The real reader; what it frees is judged. */
export function openReader(path: string): JournalReader {
  const { shm } = me().node
  const reader = openReal(path)
  const journal = diskOf(path).objects.get(path) as Journal
  const { world, laws } = context()
  const judge = (): void => {
    const { trimmed } = reader.counters()
    if (trimmed <= journal.trimmed) return
    laws.trimmed(journal, trimmed)
    journal.trimmed = trimmed
  }
  const { read, ack, trim, remove } = reader
  return Object.assign(reader, {
    read: (sink, bytesMax) => {
      const isShort = laws.shortReads && world.random.chance(0.3)
      return read.call(reader, sink, isShort ? world.random.between(1, 400) : bytesMax)
    },
    ack: (seq) => {
      ack.call(reader, seq)
      judge()
    },
    trim: (seq) => {
      trim.call(reader, seq)
      judge()
    },
    remove: () => {
      laws.removed(journal)
      try {
        remove.call(reader)
      } finally {
        if (!shm.files.has(path)) shm.objects.delete(path)
      }
      world.tell(me().name, `removes the journal of ${reader.origin.instance.slice(0, 8)}`)
    },
  } satisfies Partial<JournalReader>)
}
