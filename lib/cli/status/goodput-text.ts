import { plural } from '../../base/terminal.ts'
import type { Goodput } from '../../record/diagnosis.ts'
import { duration } from '../io/output.ts'

type Field = [name: string, text: string]

export function goodputFields(goodput: Goodput | undefined): Field[] {
  if (goodput === undefined) return []
  const { role, share, wallMs, usefulMs, lostMs, restarts, repeatedSteps } = goodput
  const causes: [string, number][] = [
    ['start-up', lostMs.startup],
    ['stragglers', lostMs.stragglers],
    ['hangs', lostMs.hangs],
    [plural(restarts, 'restart'), lostMs.restarts],
    [
      repeatedSteps === null ? 'repeated steps' : plural(repeatedSteps, 'repeated step'),
      lostMs.repeatedSteps,
    ],
    ['other', lostMs.other],
  ]
  const lost = causes.filter(([, ms]) => ms > 0).map(([cause, ms]) => `${cause} ${duration(ms)}`)
  const percent = `${repeatedSteps === null ? 'at most ' : ''}${(100 * share).toFixed(1)}%`
  const steps = `useful steps${role === undefined ? '' : ` of ${role}`}`
  const fields: Field[] = [
    ['goodput', `${percent}: ${duration(usefulMs)} of ${duration(wallMs)} in ${steps}`],
  ]
  if (lost.length > 0) fields.push(['', `lost: ${lost.join(', ')}`])
  if (repeatedSteps === null) fields.push(['', 'repeated steps are unknown: a launch logged no step numbers'])
  return fields
}
