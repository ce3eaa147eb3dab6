/** Which calls have metrics with `merge`, also by definitions that the state has yet to apply. Pure. */
import { GlobMap } from '../../record/glob.ts'
import { Kind, MERGES, type MergeMode } from '../../record/index.ts'
import type { CallKind } from '../../state/calls/call-logs.ts'
import { rankOf, type Member } from '../../state/model.ts'
import { jsonOf } from '../../state/payload.ts'
import type { MergeRules } from '../../state/rows/merge-rules.ts'
import type { Batch } from '../../wire/index.ts'

export type Merged = 'none' | 'some' | 'all'

export class MergedNames {
  readonly #stored: MergeRules
  /** By role. */
  readonly #seen = new Map<string, GlobMap<true>>()

  constructor(stored: MergeRules) {
    this.#stored = stored
  }

  see(member: Member, { payloads }: Batch): void {
    for (const { kind, body } of payloads) {
      const { metric, merge } = kind === Kind.define ? jsonOf(body) : {}
      if (typeof metric !== 'string' || merge === 'last' || !MERGES.includes(merge as MergeMode)) continue
      const role = rankOf(member).role.name
      this.#seen.set(role, (this.#seen.get(role) ?? new GlobMap<true>()).set(metric, true))
    }
  }

  of(member: Member, { names }: CallKind): Merged {
    const role = rankOf(member).role.name
    const seen = this.#seen.get(role)
    const merged = [...names].filter((name) => seen?.find(name) ?? this.#stored.covers(role, name)).length
    return merged === 0 ? 'none' : merged === names.size ? 'all' : 'some'
  }
}
