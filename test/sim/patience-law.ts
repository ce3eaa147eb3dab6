/**
 * Whoever may still come is given his time, and none of it passes while nobody listens: ranks that have not
 * joined, and a life whose rank another one wants. Judged by the times that the ledger itself has.
 */
import { JOIN_TIMEOUT_MS } from '../../lib/base/limits.ts'
import { HEIR_AFTER_MS } from '../../lib/state/limits.ts'
import type { Notes, SealBody } from '../../lib/state/types.ts'
import type { Laws } from './laws.ts'
import type { LedgerFile } from './seams/ledger.ts'

interface Told {
  /** When the present aggregator began. */
  since: number
  firstJoinAt: number
  /** When each life joined. */
  joined: Map<string, number>
  ranks: Set<number>
  worldSizes: Set<number>
  isDraining: boolean
}

const LAW = 'who may come is given time'

export class PatienceLaw {
  private readonly laws: Laws
  private readonly told = new Map<LedgerFile, Told>()

  constructor(laws: Laws) {
    this.laws = laws
  }

  noted(file: LedgerFile, { kind, at, body }: { kind: string; at: number; body: unknown }): void {
    const told = this.told.get(file) ?? {
      since: at, firstJoinAt: Infinity, joined: new Map(), ranks: new Set(), worldSizes: new Set(),
      isDraining: false,
    }
    this.told.set(file, told)
    if (kind === 'term') told.since = at
    else if (kind === 'session') told.isDraining = (body as Notes['session'])['state'] === 'draining'
    else if (kind === 'joined') {
      const { origin } = body as Notes['joined']
      if (origin.role !== 'worker') return
      told.joined.set(origin.instance, at)
      told.ranks.add(origin.rank)
      told.worldSizes.add(origin.worldSize)
      told.firstJoinAt = Math.min(told.firstJoinAt, at)
    } else if (kind === 'heir') this.followed(file, told, body as Notes['heir'], at)
    else if (kind === 'seal' && (body as SealBody).by === 'progress') this.sealed(told, at)
  }

  /** Only the silence of a life that is there can make another its heir, and that takes time. */
  private followed(file: LedgerFile, told: Told, { instance, after }: Notes['heir'], at: number): void {
    const { journals } = this.laws
    const [heir, holder] = [journals.get(instance), journals.get(after)]
    if (heir === undefined || holder === undefined || told.isDraining) return
    if (this.laws.account(file).ended.has(after) || !heir.owner.alive || !holder.owner.alive) return
    const waited = at - Math.max(told.since, told.joined.get(instance) ?? at)
    if (waited >= HEIR_AFTER_MS) return
    this.laws.broken(LAW, `${instance} follows ${after}, which lives, after ${waited} ms`)
  }

  private sealed({ since, firstJoinAt, ranks, worldSizes }: Told, at: number): void {
    // Of a world that changed, the newest life tells the size; which that is, only clocks tell.
    if (worldSizes.size !== 1 || ranks.size >= [...worldSizes][0]!) return
    const waited = at - Math.max(since, firstJoinAt)
    if (waited >= JOIN_TIMEOUT_MS) return
    this.laws.broken(LAW, `a row is closed ${waited} ms after ranks could join, with ${ranks.size} of them`)
  }
}
