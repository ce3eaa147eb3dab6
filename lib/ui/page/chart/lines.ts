/** What a chart draws for each run or group: its name, its style and its columns. */
import { rolePrefix } from '../../../record/role-names.ts'
import { downtimeGaps } from '../../model/core-downtime.ts'
import { marksOf, type Mark } from '../../model/core-marks.ts'
import type { Curve, Curves } from '../curves.ts'
import { colourOfRun, dashOfRun, styleOfGroup } from '../run-colours.ts'
import { labelOfRun } from '../run-name.tsx'
import { chartedRun, view } from '../store.ts'
import { ofGroup, ofRun, type LineData } from './line-data.ts'

/** The ID of the line of one rank. No run directory has this name. */
export const RANK_LINE = '/rank'

/** … and of the lines of abandoned values. */
export const ABANDONED_LINE = '/abandoned'

export interface ChartGroup {
  label: string
  shortLabel: string
  runs: readonly { id: string }[]
  style: number
}

export interface Look {
  id: string
  name: string
  shortName?: string
  colour: string
  /** Empty for a solid line. */
  dash: number[]
  /** The runs of a group; null for a single run. */
  members: string[] | null
  isBaseline?: true
}

export interface Line extends Omit<Look, 'members'>, LineData {
  /** Unique in its chart, where a run has one line for each metric. */
  key: string
  metric: string
  /** The x values at which the line starts anew, because the job was down before. */
  restarts: readonly number[]
  marks: readonly Mark[]
}

export const styleOf = (name: string): string =>
  getComputedStyle(document.documentElement).getPropertyValue(name).trim()

/** The names and styles of the lines, which can change while their data stays the same. */
export function looksOf(ids: readonly string[], groups: readonly ChartGroup[] = []): Look[] {
  if (groups.length > 0) {
    return groups.map(({ label, shortLabel, runs: members, style }, at) => ({
      id: String(at),
      name: label,
      shortName: shortLabel,
      ...styleOfGroup(style),
      members: members.map(({ id }) => id),
    }))
  }
  const { runs: opened, rank, rankRole, baseline } = view.value
  const looks = ids.map((id): Look => ({
    id,
    name: labelOfRun(id),
    colour: opened.length === 1 ? '--line' : colourOfRun(id),
    dash: dashOfRun(id),
    members: null,
    ...(id === baseline && ids.length > 1 && { isBaseline: true }),
  }))
  const name = `${rolePrefix(rankRole || undefined)}rank ${rank}`
  return [...looks, { id: RANK_LINE, name, colour: '--single', dash: [5, 2], members: null }]
}

/** Each role numbers its ranks from 0, and each chart belongs to one role. */
function isOfChosenRole({ run }: Curve, metric: string): boolean {
  const { rankRole } = view.peek()
  const role = chartedRun(run)?.metrics.find((one) => one.metric === metric)?.role
  return rankRole === '' || role === undefined || role === rankRole
}

export function linesOf(metric: string, { runs: all, rank, axis }: Curves, looks: readonly Look[]): Line[] {
  const byRun = new Map(all.map((curve) => [curve.run, curve]))
  return looks.flatMap(({ members, ...look }): Line[] => {
    const isRank = look.id === RANK_LINE
    const curves = isRank
      ? rank === null || !isOfChosenRole(rank, metric)
        ? []
        : [rank]
      : (members ?? [look.id]).flatMap((id) => byRun.get(id) ?? [])
    if (curves.length === 0) return []
    const colour = look.colour.startsWith('--') ? styleOf(look.colour) : look.colour
    const data = members === null ? ofRun(curves[0]!) : ofGroup(curves, axis === 'step')
    const run = members === null ? chartedRun(curves[0]!.run) : undefined
    const gaps = run === undefined || axis !== 'time' ? [] : downtimeGaps(run, metric, data.xs)
    const marks = run === undefined || isRank ? [] : marksOf(run, metric, curves[0]!, axis === 'step')
    const key = `${look.id} ${metric}`
    return [{ ...look, key, metric, colour, ...data, restarts: gaps.map(([, to]) => to), marks }]
  })
}

export function abandonedLines(metric: string, { abandoned = [] }: Curves, namesRuns: boolean): Line[] {
  return abandoned.map((curve, at) => ({
    id: ABANDONED_LINE,
    key: `${ABANDONED_LINE} ${metric} ${at}`,
    name: namesRuns ? `abandoned: ${labelOfRun(curve.run)}` : 'abandoned',
    metric,
    colour: styleOf('--dim'),
    dash: [],
    ...ofRun(curve),
    restarts: [],
    marks: [],
  }))
}
