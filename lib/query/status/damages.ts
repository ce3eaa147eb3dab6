import type { State } from '../../state/index.ts'

/** One sentence each, with the file and what to do; none when the ledger is whole. */
export function damagesOf({ damages, damageCount, aside }: State, path: string): string[] {
  const rest = damageCount - damages.length
  const remedy = `back up ${path} and check the disk`
  return [
    ...aside.map(({ file, why }) => `an earlier ledger of this run was moved to ${file}: ${why}; data stored `
      + 'only in that ledger is missing'),
    ...damages.map((what) => `${what}; its data was skipped: ${remedy}`),
    ...rest === 0 ? [] : [`${rest} more entries are damaged: ${remedy}`],
  ]
}
