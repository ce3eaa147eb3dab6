/** Ranges that a message lists, so that it stays one line in a job of any size. */
const RANGES_MAX = 8

/** Groups ascending ranks into ranges of consecutive ones. */
export function rankRanges(ranks: readonly number[]): [first: number, last: number][] {
  const ranges: [first: number, last: number][] = []
  for (const rank of ranks) {
    const last = ranges.at(-1)
    if (last?.[1] === rank - 1) last[1] = rank
    else ranges.push([rank, rank])
  }
  return ranges
}

/** Such as `rank 2` or `ranks 0–1, 3`. `ranks` must be in ascending order. */
export function ranksText(ranks: readonly number[], rangesMax = RANGES_MAX): string {
  const ranges = rankRanges(ranks)
  const shown = ranges
    .slice(0, rangesMax)
    .map(([first, last]) => (first === last ? first : `${first}–${last}`))
  const more = ranges.slice(rangesMax).reduce((sum, [first, last]) => sum + last - first + 1, 0)
  return `${ranks.length === 1 ? 'rank' : 'ranks'} ${shown.join(', ')}${more > 0 ? ` and ${more} more` : ''}`
}
