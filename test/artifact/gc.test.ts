/** Retention: what rules let go goes, in two steps, and nothing that anything needs. */
import * as fc from 'fast-check'
import { existsSync, mkdirSync, readdirSync, readFileSync, utimesSync } from 'node:fs'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { GcReport } from '../../lib/artifact/retention/gc.ts'
import { keep, renew, storeOf } from '../../lib/artifact/index.ts'
import type { Version } from '../../lib/artifact/registry.ts'
import { parseRule } from '../../lib/config/core-rules.ts'
import { GC_GRACE_MS } from '../../lib/artifact/limits.ts'
import { open, said, type Opened } from './kit.ts'
import { rounds } from '../setup/tier.ts'

const HOUR = 3_600_000
const T0 = Date.now()

/** A registry with a clock of its own, which the files' times follow. */
interface World extends Opened {
  at: (hours: number) => number
  gc: (rules: readonly string[], more?: object) => GcReport
}

/** Nobody lives, and no run has assets. */
const ALONE = { graceMs: GC_GRACE_MS, who: 'ann', lives: () => false, assets: new Set<string>() }

function world(): World {
  let now = T0
  const opened = open({ now: () => now })
  const gc = (rules: readonly string[], more: object = {}): GcReport =>
    opened.registry.gc({ ...ALONE, rules: rules.map(parseRule), ...more })
  return { ...opened, gc, at: (hours) => now = T0 + hours * HOUR }
}

const shown = ({ verdicts }: GcReport): string[] =>
  verdicts.map(({ version: { name, version }, keep }) => `${name}:${version} ${keep.join(', ') || 'goes'}`)

describe('a rule', () => {
  it('keeps the last, the best, the young, and what has an alias', () => {
    const { registry, file, gc } = world()
    for (const [i, loss] of [0.1, 0.9, 0.2, 0.7, 0.8].entries()) {
      const more = { step: i, metrics: { loss }, at: T0 - (5 - i) * HOUR }
      registry.commit(said([file('a', `${i}`)], { ...more, aliases: i === 1 ? ['production'] : [] }))
    }
    registry.commit(said([file('a', 'x')], { name: 'other' }))
    const rules = ['net: last 1, best 1 min loss, younger 2.5h']
    expect(shown(gc(rules))).toEqual([
      'net:1 best 1 min loss', 'net:2 alias production', 'net:3 goes', 'net:4 young',
      'net:5 latest, last 1, young', 'other:1 latest, no matching rule',
    ])
    expect(registry.list({ name: 'net' }).map(({ version }) => version)).toEqual([1, 2, 4, 5])
    // Numbers are never given again, and what the run says again does not bring it back.
    expect(registry.commit(said([file('a', '2')], { step: 2, at: T0 })).version).toBe(3)
    expect(registry.find('net:3')).toBeNull()
    const detail = /^sha256:[0-9a-f]{64}, by "net: last 1, best 1 min loss, younger 2.5h"$/
    expect(registry.audit().at(-1)).toMatchObject(
      { who: 'ann', what: 'remove', name: 'net', version: 3, detail: expect.stringMatching(detail) })
  })

  it.each(['last 5', ': last 5', 'net: lst 5', 'net: last 0', 'net: best 3 loss', 'net: younger 3m', 'net:'])(
    'is refused as %j', (text) => {
      expect(() => parseRule(text)).toThrow(/must start with an artifact name|has the unknown term ".*"/)
    })

  it('keeps what a version that stays was made from, but no chain of checkpoints', () => {
    const { registry, file, gc } = world()
    for (const step of [1, 2, 3]) registry.commit(said([file('d', `${step}`)], { name: 'digits', step }))
    registry.commit(said([file('a', '1')], { step: 1 }))
    registry.commit(said([file('a', '2')], { step: 2, used: ['net:1', 'digits:1', 's3://b/c:2'] }))
    expect(shown(gc(['*: last 1']))).toEqual([
      'digits:1 input of net:2', 'digits:2 goes', 'digits:3 latest, last 1', 'net:1 goes',
      'net:2 latest, last 1',
    ])
  })
})

describe('contents', () => {
  it('of a lease that is over go, too, and so do links to a version that is gone', () => {
    const { dir, registry, file, gc, at } = world()
    const [leased, stray] = ['never committed', 'of nobody'].map((text) => file('x', text).sha256!)
    registry.lease('r1', [leased!], T0 + HOUR)
    registry.commit(said([file('a', '1')]))
    registry.commit(said([file('a', '2')], { step: 2 }))
    const links = join(dir, '.artifacts/net')
    for (const name of ['1-abc', '2-abc', '12-abc']) mkdirSync(join(links, name), { recursive: true })
    at(25)
    expect([...registry.strays({ ...ALONE, rules: [] }).keys()]).toEqual([stray])
    expect(gc([], { lives: () => true }).waiting.contents).toBe(0)
    expect(gc(['*: last 1']).waiting.contents).toBe(4)
    at(50)
    expect(gc([]).freed.contents).toBe(4)
    expect(existsSync(join(storeOf(dir), leased!))).toBe(false)
    expect(readdirSync(links)).toEqual(['12-abc', '2-abc'])
  })

  it('go a day after the last version that needed them, unless somebody has found them there since', () => {
    const { dir, registry, file, gc, at } = world()
    const [shared, own, found] = [file('s', 'shared'), file('o', 'own bytes'), file('f', 'found')]
    registry.commit(said([shared, own, found]))
    registry.commit(said([shared], { step: 2 }))
    const isThere = (): boolean[] =>
      [shared, own, found].map((one) => existsSync(join(storeOf(dir), one.sha256!)))
    const dry = registry.foresee({ ...ALONE, rules: [parseRule('*: last 1')] })
    expect(registry.list()).toHaveLength(2)
    const first = gc(['*: last 1'])
    expect(first).toEqual(dry)
    // Two files, the manifest and its config.
    expect(first.waiting).toMatchObject({ contents: 4, bytes: first.frees['net'], until: T0 + GC_GRACE_MS })
    expect([first.freed.contents, isThere()]).toEqual([0, [true, true, true]])
    at(25)
    expect(renew(dir, { size: found.size!, sha256: found.sha256! })).toBe(true)
    utimesSync(join(storeOf(dir), found.sha256!), new Date(T0 + 20 * HOUR), new Date(T0 + 20 * HOUR))
    expect(gc(['*: last 1'])).toMatchObject({ freed: { contents: 3 }, waiting: { contents: 1 } })
    expect(isThere()).toEqual([true, false, true])
    at(50)
    expect(gc([]).freed).toEqual({ contents: 1, bytes: 5 })
    expect(isThere()).toEqual([true, false, false])
    expect(registry.audit().slice(-2)).toMatchObject([
      { what: 'free', name: 'net:1', detail: expect.stringMatching(/^3 contents, \d+ bytes$/) },
      { what: 'free', name: 'net:1', detail: `sha256:${found.sha256}, 5 bytes` },
    ])
  })
})

const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')
const small = (max: number): fc.Arbitrary<number> => fc.integer({ min: 0, max })

/** What may happen, in any order; all are few, so that they meet, and times are long against the grace. */
const HOURS = fc.constantFrom(1, 13, 13, 25)
const RULES = fc.constantFrom(
  ['*: last 1'], ['*: last 1'], ['net0: last 1'], ['*: best 1 min loss'], ['*: last 2, younger 5h'],
  ['*: aliases'],
)
const is = <T extends string>(event: T): fc.Arbitrary<T> => fc.constant(event)
const EVENT = fc.oneof(
  { weight: 5, arbitrary: fc.record({
    is: is('commit'), name: small(1), step: small(5), run: small(1), loss: small(4),
    alias: fc.constantFrom(null, null, null, 0, 1), missing: fc.constantFrom([], [], [], [3]),
    contents: fc.uniqueArray(small(4), { minLength: 1, maxLength: 2 }),
    used: fc.constantFrom(null, null, null, 0, 1, 2),
  }) },
  { weight: 1, arbitrary: fc.record({ is: is('alias'), version: small(8), alias: small(1) }) },
  { weight: 1, arbitrary: fc.record({
    is: is('lease'), run: small(1), content: small(4), version: small(8), hours: HOURS,
  }) },
  { weight: 1, arbitrary: fc.record({ is: is('end'), run: small(1) }) },
  { weight: 1, arbitrary: fc.record({ is: is('asset'), content: small(4) }) },
  { weight: 2, arbitrary: fc.record({ is: is('find'), content: small(4) }) },
  { weight: 6, arbitrary: fc.record({ is: is('gc'), hours: HOURS, rules: RULES }) },
)
type Event = typeof EVENT extends fc.Arbitrary<infer T> ? T : never

/** Does what happens, and knows by itself what has to be there. */
class Drill {
  private readonly world = world()
  private hours = 0
  private readonly live = new Set(['run0', 'run1'])
  private readonly assets = new Set<string>()
  private readonly leases: { owner: string; digests: string[]; until: number }[] = []
  private readonly found = new Map<string, number>()
  private readonly committed = new Set<string>()

  private get now(): number {
    return T0 + this.hours * HOUR
  }

  /** As an agent does it: stored, or found there; it counts on it for the time of grace. */
  private content(i: number): string {
    const { sha256 } = keep(this.world.dir, Buffer.from(`content ${i}`))
    utimesSync(join(storeOf(this.world.dir), sha256), new Date(this.now), new Date(this.now))
    this.found.set(sha256, this.now)
    return sha256
  }

  private pick(i: number): Version | undefined {
    const all = this.world.registry.list()
    return all[i % Math.max(1, all.length)]
  }

  happen(event: Event): void {
    const { registry } = this.world
    if (event.is === 'commit') {
      const { name, step, run, alias, missing, loss } = event
      const used = event.used === null ? undefined : this.pick(event.used)
      for (const i of event.contents) this.committed.add(this.content(i))
      registry.commit(said(event.contents.map((i) =>
        ({ path: `${i}`, rank: 0, size: `content ${i}`.length, sha256: this.content(i) })), {
        name: `net${name}`, step, run: `run${run}`, aliases: alias === null ? [] : [`a${alias}`], missing,
        metrics: { loss }, at: this.now, used: used === undefined ? [] : [`${used.name}:${used.version}`],
      }))
    } else if (event.is === 'alias') {
      const version = this.pick(event.version)
      if (version !== undefined) registry.alias(version.name, version.version, `a${event.alias}`, 'ann')
    } else if (event.is === 'lease') {
      const digests = [this.content(event.content), ...[this.pick(event.version)?.digest ?? []].flat()]
      const lease = { owner: `run${event.run}`, digests, until: this.now + event.hours * HOUR }
      // The same owner again: its last word counts.
      for (const one of this.leases) {
        if (one.owner === lease.owner) one.digests = one.digests.filter((digest) => !digests.includes(digest))
      }
      this.leases.push(lease)
      registry.lease(lease.owner, digests, lease.until)
    } else if (event.is === 'end') this.live.delete(`run${event.run}`)
    else if (event.is === 'asset') this.assets.add(this.content(event.content))
    else if (event.is === 'find') this.findOld(event.content)
    else this.gc(event.rules, event.hours)
  }

  /** A content that is about to go, if there is one: the time at which it matters. */
  private findOld(i: number): void {
    const { registry } = this.world
    const files = registry.list().flatMap((version) => registry.files(version))
    const old = ['0', '1', '2', '3', '4'].filter((name) => !files.some(({ path }) => path === name))
    this.content(Number(old[i % Math.max(1, old.length)] ?? i))
  }

  gc(rules: readonly string[], hours: number): void {
    this.hours += hours
    this.world.at(this.hours)
    const { registry, gc } = this.world
    const named = registry.list().filter(({ aliases }) => aliases.length > 0)
    const latest = ['net0', 'net1'].map((name) => registry.find(name))
    const leased = this.leases.filter(({ owner, until }) => until > this.now || this.live.has(owner))
    const isHeld = ({ digest }: Version): boolean => leased.some(({ digests }) => digests.includes(digest))
    const held = registry.list().filter(isHeld)
    const before = registry.list().map((version) => ({ version, files: registry.files(version) }))
    gc(rules, { lives: (owner: string) => this.live.has(owner), assets: this.assets })
    const stays = new Set(registry.list().map(({ digest }) => digest))
    // The time of grace begins when the last version goes that needs them.
    for (const { version, files } of before) {
      if (!stays.has(version.digest)) for (const file of files) this.found.set(file.sha256!, this.now)
    }
    // What is stored again later is known to no version.
    const there = new Set(readdirSync(storeOf(this.world.dir)))
    for (const digest of this.committed) if (!there.has(digest)) this.committed.delete(digest)
    for (const one of [...named, ...latest, ...held]) {
      if (one !== null) expect(registry.find(`${one.name}:${one.version}`)).toEqual(one)
    }
    const needed = [
      ...this.assets, ...leased.flatMap(({ digests }) => digests),
      ...[...this.found].filter(([, at]) => at > this.now - GC_GRACE_MS).map(([digest]) => digest),
      ...registry.list().flatMap((version) => registry.files(version).map((file) => file.sha256!)),
    ]
    for (const digest of new Set(needed)) {
      expect(sha256(readFileSync(join(storeOf(this.world.dir), digest)))).toBe(digest)
    }
  }

  /** When nobody needs anything but versions, what others had is gone. */
  finish(): void {
    this.live.clear()
    this.assets.clear()
    for (const hours of [100, 25, 25]) this.gc(['*: last 1'], hours)
    const { dir, registry } = this.world
    const needed = registry.list().flatMap((version) => registry.files(version).map((file) => file.sha256!))
    const there = readdirSync(storeOf(dir)).filter((name) => this.committed.has(name))
    expect(there.sort()).toEqual([...new Set(needed)].sort())
    registry.close()
  }
}

describe('whatever happens, in whatever order', () => {
  it('nothing goes that anything needs, and nothing else stays', async () => {
    await fc.assert(fc.property(fc.array(EVENT, { minLength: 10, maxLength: 40, size: 'max' }), (events) => {
      const drill = new Drill()
      for (const event of events) drill.happen(event)
      drill.finish()
    }), { numRuns: rounds(25) })
  })
})
