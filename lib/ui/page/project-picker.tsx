import { computed } from '@preact/signals'
import type { JSX } from 'preact'
import { Icon } from './icon.tsx'
import { Menu } from './menu.tsx'
import { allRuns, project, showArchived } from './store.ts'
import { openProject } from './views/address.ts'
import { leaving } from './views/leaving.tsx'
import { count } from './words.ts'

/** The number of listed runs in each project, the most recently used project first. */
const projects = computed(() => {
  const counts = new Map<string, number>()
  for (const run of allRuns.value) {
    const isListed = showArchived.value || run.archived !== true
    if (run.project !== '') counts.set(run.project, (counts.get(run.project) ?? 0) + Number(isListed))
  }
  return counts
})

/** Limits the workspace, the run table and the Sweep page to one project. */
export function ProjectPicker(): JSX.Element {
  const current = project.value || 'All projects'
  const trigger = (
    <>
      <bdi class="ellipsis">{current}</bdi>
      <Icon name="down" />
    </>
  )
  return (
    <Menu label="Project" class="picker project" {...{ current, trigger }}>
      <Choices />
    </Menu>
  )
}

function Choices(): JSX.Element {
  const choice = (name: string, runs: number): JSX.Element => (
    <button
      type="button"
      key={name}
      aria-current={name === project.value}
      onClick={leaving(() => openProject(name))}
    >
      <bdi class="ellipsis spacer">{name || 'All projects'}</bdi>
      <small>{count(runs)}</small>
    </button>
  )
  const all = [...projects.value]
  const total = all.reduce((sum, [, runs]) => sum + runs, 0)
  return (
    <>
      {choice('', total)}
      {all.length > 0 && <hr />}
      {all.map(([name, runs]) => choice(name, runs))}
    </>
  )
}
