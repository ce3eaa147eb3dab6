/**
 * Sorts by the time of its start, to the millisecond, so that `latest` needs no file:
 * `20261123-184512.345-3fa92c`. `random` is 6 hex digits.
 */
export function runIdOf(now: number, random: string): string {
  const stamp = new Date(now).toISOString().replace(/[-:Z]/g, '').replace('T', '-')
  return `${stamp}-${random}`
}

/** Whether a name is a run id, so that a directory of that name still has its first one. */
export const isRunId = (name: string): boolean => /^\d{8}-\d{6}(\.\d{3})?-[0-9a-f]{6}$/.test(name)

/** The start of the run, in ms since the epoch. NaN if the name is no ID. */
export function timeOfRunId(name: string): number {
  const iso = name.replace(/^(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)([\d.]+)-.*/, '$1-$2-$3T$4:$5:$6Z')
  return isRunId(name) ? Date.parse(iso) : NaN
}

/** A run that was given no key has its ID as one. */
export const givenKeyOf = ({ run, key }: { run: string; key: string }): string | null =>
  key === run || key === '' ? null : key
