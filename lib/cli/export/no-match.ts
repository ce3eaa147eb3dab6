import { globMatcher } from '../../record/glob.ts'
import { nearest } from '../../record/nearest.ts'

const SHOWN_NAMES = 5

/** Why nothing is exported, with the metric (or `what` it is) that may have been meant. */
export function noMatch(
  glob: string | undefined, names: readonly string[], what = 'metric', role?: string,
): string {
  if (role !== undefined && names.every((name) => name.startsWith('sys/'))) {
    return `the run has no metrics of role '${role}': rankzero status lists its roles`
  }
  if (names.length === 0) return `the run has no ${what === 'confusion' ? 'confusion matrices' : `${what}s`}`
  if (glob === undefined) return 'the run has only system metrics: export them with --metric \'sys/*\''
  const likely = names.find((name) => globMatcher(glob.toLowerCase())(name.toLowerCase()))
    ?? nearest(glob.replaceAll('*', ''), names)
  if (likely !== null) return `no ${what} matches '${glob}': did you mean '${likely}'?`
  const logged = names.filter((name) => !name.startsWith('sys/'))
  const shown = (logged.length > 0 ? logged : names).slice(0, SHOWN_NAMES).join(', ')
  return `no ${what} matches '${glob}': the run has ${shown}${logged.length > SHOWN_NAMES ? ', …' : ''}`
}
