/**
 * Chooses the rank whose series, parameters, code and graph Comet gets where nothing merges them: the lowest
 * rank of a launch that has an experiment. Rank 0's records always count. Another rank cannot know that it is
 * the lowest, so it marks its records as a candidate's, and they count from a `comet-writer` note on. Pure.
 */
import { cometPointsOf, type Fields } from '../../record/comet-labels.ts'
import { rankOf, type Launch, type Member } from '../model.ts'
import type { Notes } from '../types.ts'

/** A lower rank has this long (ms) to create its experiment. Comet cannot take back what it was sent. */
export const COMET_CANDIDATE_WAIT_MS = 60_000

/** What a candidate has recorded before the decision. Its points stay in the ledger. */
export interface HeldFacts {
  pointCount: number
  facts: Fields[]
}

interface Candidate extends HeldFacts {
  since: number
  /** Null until it is decided. False is final. */
  isWriter: boolean | null
}

export class CometWriters {
  private readonly withExperiment = new Set<Member>()
  private readonly candidates = new Map<Member, Candidate>()

  /** Whether a `facts` record counts now. */
  take(member: Member, body: Fields, at: number): boolean {
    if ('cometParams' in body) this.withExperiment.add(member)
    if (body['isCandidate'] !== true) return true
    const one = this.candidates.get(member) ?? { since: at, isWriter: null, pointCount: 0, facts: [] }
    this.candidates.set(member, one)
    if (one.isWriter !== null) return one.isWriter
    if ('cometPoints' in body) one.pointCount += cometPointsOf(body).length
    else one.facts.push(body)
    return false
  }

  /** Returns what counts from now on. */
  apply(member: Member, isWriter: boolean): HeldFacts | null {
    const one = this.candidates.get(member)
    if (one === undefined || one.isWriter === false) return null
    this.candidates.set(member, { since: one.since, isWriter, pointCount: 0, facts: [] })
    return isWriter ? one : null
  }

  /** @param isFinal No further rank will join. */
  decide(now: number, isFinal: boolean): Notes['comet-writer'][] {
    const open = [...this.candidates].filter(([, { isWriter }]) => isWriter !== false)
    if (open.length === 0) return []
    const lowest = new Map<Launch | null, number>()
    for (const member of this.withExperiment) {
      lowest.set(member.launch, Math.min(rankOf(member).rank, lowest.get(member.launch) ?? Infinity))
    }
    return open.flatMap(([member, { since, isWriter }]): Notes['comet-writer'][] => {
      const { instance, launch } = member
      if (launch === null) return []
      if (rankOf(member).rank > (lowest.get(launch) ?? Infinity)) return [{ instance, isWriter: false }]
      const isDue = isWriter === null && (isFinal || now - since >= COMET_CANDIDATE_WAIT_MS)
      return isDue ? [{ instance, isWriter: true }] : []
    })
  }
}
