/**
 * Confusion matrices that add up: how often what is of one class was taken for another. Pure.
 *
 * In: labels and counts, or matrices of several ranks. Out: one matrix. Invariant: classes are the same where
 * their labels are, whatever their order on a rank.
 */
export interface Confusion {
  labels: string[]
  /** Threes: the actual class, the predicted one (places in `labels`), and how often. */
  cells: number[]
  /** Of a matrix in several records: the index of this one, and their number. The last has `labels`. */
  part?: [at: number, count: number]
}

/** In the order of their ranks. The labels are those of the first that has all of them, else sorted. */
export function mergeConfusions(parts: readonly Confusion[]): Confusion {
  const all = new Set(parts.flatMap((part) => part.labels))
  const whole = parts.find(({ labels }) => new Set(labels).size === all.size)
  const labels = [...whole === undefined ? [...all].sort(inOrder) : new Set(whole.labels)]
  const places = new Map(labels.map((label, place) => [label, place]))
  const counts = new Map<number, number>()
  for (const part of parts) {
    const own = part.labels.map((label) => places.get(label)!)
    for (let at = 0; at < part.cells.length; at += 3) {
      const [actual, predicted, count] = part.cells.slice(at, at + 3) as [number, number, number]
      const cell = own[actual]! * labels.length + own[predicted]!
      counts.set(cell, (counts.get(cell) ?? 0) + count)
    }
  }
  return { labels, cells: cellsOf(counts, labels.length) }
}

/** Of counts by cell: the actual class times the number of classes, plus the predicted one. */
export const cellsOf = (counts: ReadonlyMap<number, number>, classes: number): number[] =>
  [...counts].sort(([a], [b]) => a - b)
    .flatMap(([cell, count]) => [Math.floor(cell / classes), cell % classes, count])

/** Numbers by their value, before words. */
export function inOrder(a: string, b: string): number {
  const [left, right] = [a, b].map((label) => label.trim() === '' ? NaN : Number(label)) as [number, number]
  if (left !== right && !Number.isNaN(left) && !Number.isNaN(right)) return left - right
  if (Number.isNaN(left) !== Number.isNaN(right)) return Number.isNaN(left) ? 1 : -1
  return a < b ? -1 : 1
}

/** Row by row: the actual class, and in a row the predicted one. */
export function matrixOf({ labels, cells }: Confusion): number[][] {
  const matrix = labels.map(() => Array.from({ length: labels.length }, () => 0))
  for (let at = 0; at < cells.length; at += 3) matrix[cells[at]!]![cells[at + 1]!]! += cells[at + 2]!
  return matrix
}

/** Null: what no logger of ours writes. */
export function asConfusion(body: unknown): Confusion | null {
  if (typeof body !== 'object' || body === null) return null
  const { labels, cells } = body as Confusion
  if (!Array.isArray(labels) || !labels.every((label) => typeof label === 'string')) return null
  const isCell = (value: unknown, at: number): boolean => Number.isSafeInteger(value)
    && (value as number) >= 0 && (at % 3 === 2 || (value as number) < labels.length)
  return Array.isArray(cells) && cells.length % 3 === 0 && cells.every(isCell) ? { labels, cells } : null
}
