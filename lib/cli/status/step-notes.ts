/** Says what each step number in `rankzero status` counts, where they differ. */
import { count } from '../../base/terminal.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { AUTOMATIC_PREFIX } from '../../state/membership/runners.ts'

/** For a crash that an earlier release has stored. Newer ones say what they count in their message. */
export function crashStepNote({ findings = [], members }: RunStatus): [name: string, text: string][] {
  const step = findings.findLast(
    ({ failure, step, stepCounter }) =>
      stepCounter === undefined && failure !== undefined && step !== null && step !== failure.lastStep,
  )?.step
  if (step === undefined || members.every(({ lastStep }) => lastStep === null)) return []
  return [
    [
      'steps',
      `the crash's step ${step} counts optimizer steps (of the first optimizer, if there are several);`,
    ],
    ['', "the other steps are logged ones, and a rank's is that of its latest value, of any metric"],
  ]
}

/** Follows the table of ranks, if automatic metrics have taken a rank past all metrics of its script. */
export function rankStepNote({ members, metrics }: RunStatus): string {
  const isAutomatic = ({ metric }: { metric: string }): boolean => metric.startsWith(AUTOMATIC_PREFIX)
  for (const { role = DEFAULT_ROLE, step } of metrics.filter(isAutomatic)) {
    const isOfRole = (one: { role?: string }): boolean => (one.role ?? DEFAULT_ROLE) === role
    const own = metrics.filter((row) => isOfRole(row) && !isAutomatic(row))
    const last = own.reduce((most, row) => Math.max(most, row.step), -1)
    const isShown = members.some((member) => isOfRole(member) && (member.lastStep ?? -1) > last)
    if (own.length > 0 && step > last && isShown) {
      const note = `a rank's step includes the automatic ${AUTOMATIC_PREFIX}* metrics`
      return `${note}; the script's metrics end at step ${count(last)}\n`
    }
  }
  return ''
}
