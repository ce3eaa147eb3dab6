/**
 * Gives different names different MLflow keys, although `mAP@0.5` and `mAP_0.5` both read `mAP_0.5` there.
 * One name keeps the readable key and the others get a digest. Pure.
 */
import type { SeriesRow } from '../core-series.ts'
import { nameOf, withDigest } from './core-names.ts'

/**
 * The metric that was logged first keeps the readable key; within one `log()` call, the one that needs no
 * change. The order comes from the ledger, so a restart, a resume and `sync` all choose the same keys.
 */
export class MetricKeys {
  readonly #colons: boolean
  /** Metric names by key. */
  readonly #owners = new Map<string, string>()
  /** Keys by metric name, for the names that differ from their key. */
  readonly #changed = new Map<string, string>()
  #shapesSeen = 0

  constructor(colons: boolean) {
    this.#colons = colons
  }

  /** @param series The row's metric, or a series derived from it, such as `<metric>/min`. */
  keyOf(series: string, { row: { metric }, has, shapes = [] }: SeriesRow): string {
    while (this.#shapesSeen < shapes.length) this.#add(shapes[this.#shapesSeen++]!.metrics)
    const own = this.#known(metric) ?? nameOf(metric, this.#colons)
    if (series === metric) return own
    const isDisplaced = own !== metric && own !== nameOf(metric, this.#colons)
    const key = nameOf(isDisplaced ? own + series.slice(metric.length) : series, this.#colons)
    const owner = this.#owners.get(key)
    return owner !== undefined && has(owner) ? withDigest(series, this.#colons) : key
  }

  #known(name: string): string | undefined {
    return this.#owners.get(name) === name ? name : this.#changed.get(name)
  }

  #add(metrics: readonly { name: string }[]): void {
    const fresh = metrics
      .filter(({ name }) => this.#known(name) === undefined)
      .map(({ name }) => ({ name, wanted: nameOf(name, this.#colons) }))
    for (const { name, wanted } of unchangedFirst(fresh)) {
      const key = freeKey(wanted, name, name, this.#colons, this.#owners)
      this.#owners.set(key, name)
      if (key !== name) this.#changed.set(name, key)
    }
  }
}

export interface Named {
  name: string
  value: string
  /** Tells apart two things with the same name; defaults to the name. */
  identity?: string
}

/**
 * Values of parameters or tags by key. Their order is not recorded, and MLflow never changes a parameter, so
 * what the server already has decides which name keeps a contested key.
 * @param stored Values by key, as the server has them.
 */
export function keyed(
  items: readonly Named[],
  colons: boolean,
  stored: ReadonlyMap<string, string> = new Map(),
): Map<string, string> {
  const wishes = items.map((item) => {
    const [readable, own] = [nameOf(item.name, colons), withDigest(item.name, colons, item.identity)]
    return { ...item, wanted: stored.has(own) ? own : readable }
  })
  const isStored = ({ wanted, value }: Named & { wanted: string }): number =>
    Number(stored.get(wanted) === value)
  const values = new Map<string, string>()
  for (const item of unchangedFirst(wishes).toSorted((a, b) => isStored(b) - isStored(a))) {
    const { name, wanted, value, identity = name } = item
    values.set(freeKey(wanted, name, identity, colons, values), value)
  }
  return values
}

const unchangedFirst = <Wish extends { name: string; wanted: string }>(wishes: readonly Wish[]): Wish[] =>
  wishes.toSorted((a, b) => Number(b.name === b.wanted) - Number(a.name === a.wanted))

function freeKey(
  wanted: string,
  name: string,
  identity: string,
  colons: boolean,
  taken: ReadonlyMap<string, unknown>,
): string {
  let key = wanted
  for (let tries = 0; taken.has(key); tries++) key = withDigest(name, colons, identity + ' '.repeat(tries))
  return key
}
