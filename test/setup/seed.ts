/**
 * The seed of randomized tests. CI always uses the same one, so that a newly discovered bug does not block an
 * unrelated change. Every other run explores.
 */
export const newSeed = (): number => (process.env['CI'] === 'true' ? 1 : Date.now() % 1e9)
