/** What follows when another run holds a run's key, for `status` and for the job's stderr. */

/** A run that has kept its ID as its key has sent nothing, so `sync` may give it another key. */
export const refusalAdvice = (run: string, key: string | null): string =>
  `the data is stored locally; deliver it with rankzero sync ${run}` +
  (key === run ? ' --key OTHER' : ' after the other run ends')
