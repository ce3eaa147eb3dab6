/** The lines of `rankzero status` that say what changed at each launch. */
import { count } from '../../base/terminal.ts'
import { changeText, launchTitle } from '../../record/launch-history.ts'
import { rolePrefix } from '../../record/role-names.ts'
import type { LaunchStatus, RunStatus } from '../../record/run-status.ts'

const LAUNCHES_MAX = 10
const CHANGES_MAX = 8

/** Nothing while no launch has changed anything. */
export function launchFields({ launches = [] }: RunStatus): [name: string, text: string][] {
  const changed = launches.filter(({ changes = [] }) => changes.length > 0)
  const older = changed.length - LAUNCHES_MAX
  const lines = changed.slice(-LAUNCHES_MAX).flatMap(linesOf)
  if (older > 0) lines.unshift(`… ${count(older)} earlier launches; see --json`)
  return lines.map((line, at) => [at === 0 ? 'changed' : '', line])
}

function linesOf(launch: LaunchStatus): string[] {
  const { role, changes = [] } = launch
  const more =
    changes.length > CHANGES_MAX ? [`… ${count(changes.length - CHANGES_MAX)} more; see --json`] : []
  const all = [...changes.slice(0, CHANGES_MAX).map(changeText), ...more]
  return [`${rolePrefix(role)}${launchTitle(launch)}`, ...all.map((text) => `  ${text}`)]
}
