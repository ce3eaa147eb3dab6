/** What each launch of a run has changed, newest first. */
import type { JSX } from 'preact'
import { changeText, launchTitle } from '../../../record/launch-history.ts'
import { rolePrefix } from '../../../record/role-names.ts'
import type { LaunchStatus } from '../../../record/run-status.ts'
import { Facts, ListCard, type Fact } from './parts.tsx'

function factOf(one: LaunchStatus): [name: string, text: string] {
  const { role, launch, ending, changes } = one
  const title = `${rolePrefix(role)}${launchTitle(one)}${ending ? `, ${ending}` : ''}`
  const none = launch === 1 || changes === undefined ? '–' : 'No recorded change'
  return [title, changes?.map(changeText).join('\n') || none]
}

export const Launches = ({ launches }: { launches: readonly LaunchStatus[] }): JSX.Element => (
  <ListCard
    title="Launches"
    rows={launches.map(factOf).toReversed()}
    textOf={(fact) => fact.join(' ')}
    show={(facts: Fact[]) => <Facts facts={facts} />}
  />
)
