/** The order of metrics that the dashboard and `rankzero runs` share. Pure. */

const isAutomatic = (name: string): boolean => name.startsWith('torch/')

/** Moves the automatic `torch/*` metrics to the end, and otherwise keeps the order. */
export const scriptFirst = (names: readonly string[]): string[] => [
  ...names.filter((name) => !isAutomatic(name)),
  ...names.filter(isAutomatic),
]

export const isValidation = (name: string): boolean =>
  /(^|[^a-z])(val(id(ation)?)?|eval|dev)([^a-z]|$)/i.test(name)

/** Moves the validation metrics to the front, and otherwise keeps the order. */
export const validationFirst = (names: readonly string[]): string[] =>
  scriptFirst(names.toSorted((a, b) => Number(isValidation(b)) - Number(isValidation(a))))
