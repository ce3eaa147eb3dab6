/**
 * The ranks of a run that one pod has to itself: a world of their own, numbered from 0. Pure.
 *
 * In: origins as the agent sends them. Out: origins as they join. Invariant: a rank of the job keeps its
 * number in the run, also under the next holder of the ledger, which begins with what has joined.
 */
import type { Origin } from '../../record/index.ts'

export class Apart {
  readonly #ranks = new Map<number, number>()

  constructor(joined: Iterable<Origin>) {
    for (const { rank, jobRank } of joined) if (jobRank !== undefined) this.#ranks.set(jobRank, rank)
  }

  /** Those of one HELLO together: the world is what has come by now. */
  take(origins: readonly Origin[]): Origin[] {
    const ranks = origins.map(({ rank }) => rank).filter((rank) => rank >= 0).sort((a, b) => a - b)
    for (const rank of ranks) if (!this.#ranks.has(rank)) this.#ranks.set(rank, this.#ranks.size)
    return origins.map((origin) => this.#own(origin))
  }

  #own({ candidates: _, head: __, ...origin }: Origin): Origin {
    const { rank: jobRank, supervisors } = origin
    const alone = supervisors === undefined ? {} : { supervisors: 1 }
    const rank = this.#ranks.get(jobRank)
    return rank === undefined ? { ...origin, ...alone }
      : { ...origin, ...alone, rank, jobRank, worldSize: this.#ranks.size }
  }
}
