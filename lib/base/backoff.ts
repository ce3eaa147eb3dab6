/** The pause after so many failures in a row: `firstMs` after none, then twice as long each time. Pure. */
export const backoffMs = (failures: number, firstMs: number, mostMs = Infinity): number =>
  Math.min(mostMs, firstMs * 2 ** failures)
