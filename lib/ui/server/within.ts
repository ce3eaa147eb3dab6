/**
 * Whether this ends within so many ms (Infinity: however long it takes). Who asks gets what is there by then,
 * and the rest the next time.
 */
export async function within(ms: number, reading: Promise<unknown>): Promise<boolean> {
  const over = reading.then(() => true)
  if (ms === Infinity) return over
  const late = new Promise<false>((resolve) => {
    setTimeout(() => resolve(false), ms).unref()
  })
  return Promise.race([over, late])
}
