/** How a run was made: its command, git state, environment and packages. */
import type { JSX } from 'preact'
import { textOf } from '../../../reader/core-filter-fields.ts'
import type { Provenance } from '../../../record/provenance.ts'
import type { FullStatus } from '../../types.ts'
import { CopyButton } from '../copy-button.tsx'
import { count } from '../words.ts'
import { Card, Facts, ListCard } from './parts.tsx'

const code = (text: string | undefined): JSX.Element | null =>
  text === undefined ? null : <code>{text}</code>

export function Command({ made }: { made: Provenance }): JSX.Element | null {
  const command = made.launch ?? made.command
  if (command === undefined) return null
  return (
    <Card title="Command" action={<CopyButton text={command} />}>
      <pre class="code">{command}</pre>
      <Facts
        facts={[
          ['Each rank ran', made.launch !== undefined && code(made.command)],
          ['Directory', code(made.directory)],
        ]}
      />
    </Card>
  )
}

export function Git({ made }: { made: Provenance }): JSX.Element {
  const { commit, branch, remote, changed, untracked = [], patch, leftOut = [] } = made
  const saved = [
    ['Patch', patch !== undefined && <>{code(patch)} in the run directory</>],
    ['Untracked', untracked.length > 0 && code(untracked.join(', '))],
    ['Not saved', leftOut.length > 0 && leftOut.map(({ path, why }) => `${path} (${why})`).join(', ')],
  ] as const
  if (commit === undefined) {
    return (
      <Card title="Git">
        <p class="overview-note">No git repository was recorded.</p>
        <Facts facts={saved} />
      </Card>
    )
  }
  const none = untracked.length + leftOut.length === 0 ? 'None' : 'None in tracked files'
  const changes = changed === 0 ? none : `${count(changed ?? 0)} ${changed === 1 ? 'file' : 'files'}`
  return (
    <Card title="Git" action={commit !== null && <CopyButton text={commit} label="Copy commit" />}>
      <Facts
        facts={[
          ['Commit', commit === null ? 'No commit yet' : code(commit)],
          ['Branch', branch],
          ['Remote', remote],
          ['Uncommitted changes', changed !== undefined && changes],
          ...saved,
        ]}
      />
    </Card>
  )
}

export function Environment({ status }: { status: FullStatus }): JSX.Element {
  const { python, node, os, gpus = {}, gpuDriver, differs = [] } = status.provenance ?? {}
  const hosts = [...new Set(status.members.map(({ host }) => host))]
  const models = Object.entries(gpus).map(([model, number]) => `${number} × ${model}`)
  return (
    <Card title="Environment">
      <div class="overview-rows">
        <Facts
          facts={[
            [hosts.length > 1 ? 'Hosts' : 'Host', hosts.join(', ') || status.host],
            ['OS', os],
            ['Python', python],
            ['Node.js', node],
            ['GPUs per node', models.length > 0 && models.join(', ')],
            ['GPU driver', gpuDriver],
            ...differs.map(({ fact, ranks, value }) => {
              const name = `Different ${fact} on ${/[-,]/.test(ranks) ? 'ranks' : 'rank'} ${ranks}`
              return [name, code(textOf(value))] as const
            }),
          ]}
        />
      </div>
    </Card>
  )
}

export const Packages = ({ made }: { made: Provenance }): JSX.Element => (
  <ListCard
    title="Packages"
    rows={Object.entries(made.packages ?? {})}
    textOf={(row) => row.join(' ')}
    show={(rows) => <Facts facts={rows.map(([name, version]) => [name, code(version)])} />}
  />
)
