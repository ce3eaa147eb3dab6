/** The order of metrics that the dashboard and `rankzero runs` share. Pure. */

const isAutomatic = (name: string): boolean => name.startsWith('torch/')

/** Moves the automatic `torch/*` metrics to the end, and otherwise keeps the order. */
export const scriptFirst = (names: readonly string[]): string[] => [
  ...names.filter((name) => !isAutomatic(name)),
  ...names.filter(isAutomatic),
]
