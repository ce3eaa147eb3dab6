/**
 * Maps the items with at most `width` calls at a time. After a failure no further call begins, and the first
 * error is thrown when the running calls have ended, so that the caller can clean up.
 */
export async function mapParallel<Item, Result>(
  items: readonly Item[], width: number, work: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  const errors: unknown[] = []
  const queue = items.entries()
  await Promise.all(Array.from({ length: width }, async () => {
    try {
      for (const [at, item] of queue) if (errors.length === 0) results[at] = await work(item)
    } catch (error) {
      errors.push(error)
    }
  }))
  if (errors.length > 0) throw errors[0]
  return results
}
