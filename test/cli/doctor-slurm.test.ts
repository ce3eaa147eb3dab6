import { expect, it } from 'vitest'
import { recipeFindings } from '../../lib/cli/doctor/slurm.ts'

const CGROUP = 'KillWait                = 30 sec\nProctrackType           = proctrack/cgroup\n'

it.each([
  [CGROUP, /only the tasks, unless cgroup.conf.*within 30 sec.*--stop-signal TERM/],
  [`${CGROUP}SignalChildrenProcesses = no\n`, /only the tasks; .*--stop-signal TERM/],
  [`${CGROUP}SignalChildrenProcesses = yes\n`, /^with SignalChildrenProcesses.*cannot save.*B:USR1/],
  ['ProctrackType           = proctrack/linuxproc\n', /^with proctrack\/linuxproc.*cannot save.*B:USR1/],
  ['', /^$/],
])('names the recipe for %j', (config, expected) => {
  const lines = recipeFindings(config).map(({ what, remedy }) => `${what}; ${remedy}`)
  expect(lines.join('\n')).toMatch(expected)
})
