/**
 * What the ranks of a run said, live or ended: behind `rankzero console` and the page of `rankzero ui`.
 *
 * In: a run directory. Out: blocks in order of time, equal lines of several ranks as one, as core-collapse.ts
 * says. Invariant: each line is given once, whether a rank logged it, printed it, or both.
 */
import { closeSync, existsSync, fstatSync, openSync, readdirSync, readSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { StringDecoder } from 'node:string_decoder'
import { cachePath, hasLedger, readPacked, type Head } from '../ledger/bucket-head.ts'
import { sourceOfRun } from '../ledger/source.ts'
import { consolePath } from '../ledger/run-paths.ts'
import { wallMs } from '../base/clock.ts'
import { openAsItIs } from '../query/index.ts'
import { Texts, type TextRecord } from '../query/streams/texts.ts'
import { DEFAULT_ROLE } from '../record/index.ts'
import { Lines } from '../record/lines.ts'
import { withoutSecrets } from '../record/secrets.ts'
import { roleField } from '../state/membership/roles.ts'
import { Collapser, parseBlock, type Block } from '../query/streams/core-collapse.ts'
import {
  CONSOLE_FOLLOW_HOLD_MS, CONSOLE_FOLLOW_LAG_MS, CONSOLE_ITEM_CHARS, CONSOLE_OPEN_LINE_BYTES,
  CONSOLE_READ_LINES_MAX, CONSOLE_SORT_CHARS_MAX, CONSOLE_TAIL_RANKS, CONSOLE_TEXT_WINDOW_MS,
} from './limits.ts'

export interface Now {
  /** World size. */
  ranks: number
  /** Whether there is something to read already. */
  isThere: boolean
  /** Nothing more will come. */
  isOver: boolean
}

export class ConsoleReader {
  /** Read so far. */
  lines = 0
  readonly #follows: boolean
  readonly #feed: Feed
  readonly #collapser: Collapser
  readonly #order = new InOrder()
  #now = 0
  /** Blocks before this time are skipped. */
  #since = -Infinity
  /** The place of a role here selects its range of voices. */
  readonly #roles = [DEFAULT_ROLE]

  /** `follows`: lines come while they are read, so none waits for long. */
  constructor(dir: string, follows: boolean) {
    this.#follows = follows
    this.#feed = new Feed(dir)
    this.#collapser = new Collapser({
      holdMs: follows ? CONSOLE_FOLLOW_HOLD_MS : CONSOLE_TEXT_WINDOW_MS,
      lines: CONSOLE_READ_LINES_MAX, chars: CONSOLE_SORT_CHARS_MAX,
    })
  }

  /**
   * Skips to about the last `count` lines, and returns whether there are earlier ones. Call it before `read`.
   *
   * Twice as many are read, so that the first blocks also have the ranks that printed them a little earlier.
   */
  * seekTail(count: number, ranks: number): Generator<'busy', boolean> {
    const texts = Math.ceil(count * Math.max(1, ranks / CONSOLE_TAIL_RANKS))
    this.#since = yield* this.#feed.seekTail(count, texts)
    return this.#since > -Infinity
  }

  /** What is new; `busy` now and then, since it may be much. */
  * read({ ranks, isThere, isOver }: Now): Generator<Block | 'busy'> {
    // All ranks are waited for, also those that have said nothing yet.
    for (let voice = voiceOf(ranks, 'texts') - 1; voice >= 0; voice--) this.#collapser.open(voice)
    for (const item of isThere ? this.#feed.read() : []) {
      if (++this.lines % 1024 === 0) yield 'busy'
      const early = this.#order.add(item)
      if (early !== null) yield* this.#folded(early)
    }
    const until = wallMs() - CONSOLE_FOLLOW_LAG_MS
    yield* this.#folded(this.#order.take(isOver ? Infinity : until), isOver, this.#follows ? until : 0)
  }

  /** The unfinished lines as of the last `read`, such as progress bars, by rank. */
  openLines(): Block[] {
    return this.#feed.openLines()
      .sort((a, b) => (a.ranks[0] ?? 0) - (b.ranks[0] ?? 0))
      .map(({ time, ranks, stream, line, role = DEFAULT_ROLE }) => ({
        time,
        ranks,
        stream,
        line,
        ...roleField(role),
      }))
  }

  /** A line is held from its own time on, so that one reading gives all that are old enough at `until`. */
  * #folded(items: readonly Item[], flush = false, until = 0): Generator<Block> {
    const collapser = this.#collapser
    for (const item of items) {
      const now = this.#now = Math.max(this.#now, item.time)
      const { stream, line, time, source, role = DEFAULT_ROLE } = item
      if (!this.#roles.includes(role)) this.#roles.push(role)
      const first = this.#roles.indexOf(role) * ROLE_VOICES
      for (const each of item.ranks) {
        collapser.add({ rank: first + voiceOf(each, source), stream, line, time }, now)
      }
    }
    this.#now = Math.max(this.#now, until)
    for (const heard of flush ? collapser.flush() : collapser.due(this.#now)) {
      if (heard.time < this.#since) continue
      for (const [place, role] of this.#roles.entries()) {
        const voices = heard.ranks.filter((voice) => Math.floor(voice / ROLE_VOICES) === place)
        const ranks = voices.map((voice) => (voice % ROLE_VOICES) >> 1)
        if (ranks.length > 0) yield { ...heard, ...roleField(role), ranks }
      }
    }
  }
}

/** Voices reserved for each role: far more than twice the ranks of any role. */
const ROLE_VOICES = 2 ** 30

interface Item extends Block {
  source: 'texts' | 'console'
}

/**
 * What a rank logs and what it prints are two voices. Between them only time tells the order, and a block of
 * the console has the time of one rank: as one voice, the ranks would seem to say things in different orders.
 */
const voiceOf = (rank: number, source: Item['source']): number => 2 * rank + (source === 'texts' ? 0 : 1)

/** What was said, from the ledger and from the console of `--nproc`: each time what is new. */
class Feed {
  private readonly dir: string
  private readonly texts = new Texts(undefined, true)
  /** By role. */
  private readonly consoles = new Map<string, ConsoleFile>()

  constructor(dir: string) {
    this.dir = dir
    // Only a run that was copied to a bucket has its output in files there.
    if (readPacked<Head>(cachePath(dir, 'head'))?.header.hasConsole) {
      sourceOfRun(dir).download({ is: 'attachments', dir })
    }
  }

  * read(): Generator<Item> {
    this.findConsoles()
    if (hasLedger(this.dir) || this.consoles.size === 0) yield* this.ofLedger()
    for (const file of this.consoles.values()) yield* file.read()
  }

  openLines(): Block[] {
    const recorded = [...this.texts.openLines.values()]
      .filter(({ role, rank }) => !this.consoles.get(role)?.heard.has(rank))
    return [...recorded.map(asItem), ...[...this.consoles.values()].flatMap((file) => file.openLines())]
  }

  /** Returns the time from which no source skips a line. */
  * seekTail(blocks: number, texts: number): Generator<'busy', number> {
    this.findConsoles()
    let since = -Infinity
    for (const file of this.consoles.values()) since = Math.max(since, yield* file.seekTail(blocks))
    if (!hasLedger(this.dir)) return since
    const ledger = openAsItIs(this.dir)
    try {
      const times = yield* this.texts.seekTail(ledger, 2 * texts)
      return times.length < 2 * texts ? since : Math.max(since, times[texts - 1] ?? since)
    } finally {
      ledger.close()
    }
  }

  /** A job with another role may join while the run is followed. */
  private findConsoles(): void {
    const root = consolePath(this.dir)
    const names = existsSync(root) ? readdirSync(root) : []
    const others = names.flatMap((name) => /^role-(.+)/.exec(name)?.[1] ?? [])
    for (const role of [DEFAULT_ROLE, ...others]) {
      const dir = consolePath(this.dir, role)
      if (!this.consoles.has(role) && existsSync(join(dir, COLLAPSED))) {
        this.consoles.set(role, new ConsoleFile(dir, role))
      }
    }
  }

  /** Opened anew each time: an aggregator that closes the ledger wants to be alone with it. */
  private* ofLedger(): Generator<Item> {
    const ledger = openAsItIs(this.dir)
    try {
      for (const text of this.texts.read(ledger)) {
        // Ranks record output automatically only if it does not go to a console file.
        const isOnlyHere = text.stream === null || text.isAutomatic === true
        if (isOnlyHere || !this.consoles.get(text.role)?.heard.has(text.rank)) yield asItem(text)
      }
    } finally {
      ledger.close()
    }
  }
}

const COLLAPSED = 'collapsed.jsonl'

/** The output of one role's `--nproc` workers. */
class ConsoleFile {
  /** Ranks whose output is in the file, so that what they captured of it is not shown twice. */
  readonly heard: ReadonlySet<number>
  private readonly collapsed: string
  private readonly role: string
  private at = 0
  private time = 0
  private readonly decoder = new StringDecoder()
  private rest = ''

  constructor(dir: string, role: string) {
    this.collapsed = join(dir, COLLAPSED)
    this.role = role
    this.heard = new Set(readdirSync(dir).map((name) => Number(/^rank-(\d+)\.log$/.exec(name)?.[1] ?? NaN)))
  }

  /** Only the raw files have them. */
  openLines(): Block[] {
    return [...this.heard].filter(Number.isInteger).flatMap((rank) => {
      const path = join(dirname(this.collapsed), `rank-${rank}.log`)
      if (!existsSync(path)) return []
      const fd = openSync(path, 'r')
      try {
        const [{ size, mtimeMs }, tail, lines] = [
          fstatSync(fd),
          Buffer.alloc(CONSOLE_OPEN_LINE_BYTES),
          new Lines(),
        ]
        const length = readSync(fd, tail, 0, tail.length, Math.max(0, size - tail.length))
        lines.push(tail.toString('utf8', 0, length), 0)
        const line = withoutSecrets(lines.open()?.text)
        return line === undefined ? [] : { time: mtimeMs, ranks: [rank], stream: null, line, role: this.role }
      } finally {
        closeSync(fd)
      }
    })
  }

  /** Skips to the last `2 * count` lines. Returns the time of the middle one; -Infinity if it skips none. */
  * seekTail(count: number): Generator<'busy', number> {
    const start = this.at = yield* startOfLastLines(this.collapsed, 2 * count)
    if (start === 0) return -Infinity
    let [since, lines] = [0, 0]
    for (const { time } of this.read()) {
      since = time
      if (++lines > count) break
      if (lines % 1024 === 0) yield 'busy'
    }
    this.decoder.end()
    this.rest = ''
    this.time = 0
    this.at = start
    return since
  }

  * read(): Generator<Item> {
    const fd = openSync(this.collapsed, 'r')
    try {
      const chunk = Buffer.allocUnsafe(64 * 1024)
      for (let n = readSync(fd, chunk, 0, chunk.length, this.at); n > 0;
        n = readSync(fd, chunk, 0, chunk.length, this.at)) {
        this.at += n
        const lines = (this.rest + this.decoder.write(chunk.subarray(0, n))).split('\n')
        this.rest = lines.pop()!
        for (const line of lines) {
          const block = parseBlock(line)
          if (block === null) continue
          // The file is in order, and its times nearly so: a block has the time of the rank that spoke first.
          this.time = Math.max(this.time, block.time)
          yield { ...block, role: this.role, time: this.time, source: 'console' }
        }
      }
    } finally {
      closeSync(fd)
    }
  }
}

/** The byte offset of a file's last `count` complete lines. */
function* startOfLastLines(path: string, count: number): Generator<'busy', number> {
  const fd = openSync(path, 'r')
  try {
    const chunk = Buffer.allocUnsafe(64 * 1024)
    let newlines = 0
    for (let end = fstatSync(fd).size; end > 0; end -= chunk.length) {
      const start = Math.max(0, end - chunk.length)
      for (let at = readSync(fd, chunk, 0, end - start, start) - 1; at >= 0; at--) {
        if (chunk[at] === 0x0a && ++newlines > count) return start + at + 1
      }
      yield 'busy'
    }
    return 0
  } finally {
    closeSync(fd)
  }
}

const asItem = ({ time, role, rank, stream, line }: TextRecord): Item =>
  ({ time, role, ranks: [rank], stream, line, source: 'texts' })

/** Sorts by time what comes in order of arrival, in bounded memory. */
class InOrder {
  private items: Item[] = []
  private chars = 0

  /** Null, or the older half, when there is no room for more. */
  add(item: Item): Item[] | null {
    this.items.push(item)
    this.chars += item.line.length + CONSOLE_ITEM_CHARS
    if (this.chars <= CONSOLE_SORT_CHARS_MAX) return null
    this.sort()
    return this.cut(this.items.length >> 1 || 1)
  }

  /** Everything up to this time. */
  take(until: number): Item[] {
    this.sort()
    const end = this.items.findIndex((item) => item.time > until)
    return this.cut(end < 0 ? this.items.length : end)
  }

  /** Stable, so what one rank said stays in order. */
  private sort(): void {
    this.items.sort((a, b) => a.time - b.time)
  }

  private cut(count: number): Item[] {
    const out = this.items.splice(0, count)
    for (const { line } of out) this.chars -= line.length + CONSOLE_ITEM_CHARS
    return out
  }
}
