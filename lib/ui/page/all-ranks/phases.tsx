/** The mean step of each rank or group of ranks, as a stacked bar of its phases. */
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { greatest } from '../../../base/extremes.ts'
import type { PhaseMeans } from '../../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../../record/index.ts'
import { rolePrefix } from '../../../record/role-names.ts'
import { groupRanks, placesOf, type RankGroup, type RankPlace } from '../../model/core-rank-groups.ts'
import type { FullStatus } from '../../types.ts'
import { Icon } from '../icon.tsx'
import { count } from '../words.ts'
import { PHASE_ROWS_SHOWN } from './limits.ts'
import { ShowMore } from './show-more.tsx'
import { capitalized, cssPercent } from './text.ts'

type Phase = keyof PhaseMeans
type Timed = RankPlace & { meanMs: PhaseMeans }

const LABELS: Record<Phase, string> = {
  data: 'Data loading',
  compute: 'Compute',
  gc: 'GC',
  compile: 'Compilation',
  wait: 'Waiting',
}
const PHASES = Object.keys(LABELS) as Phase[]

const totalOf = (means: PhaseMeans): number => PHASES.reduce((sum, phase) => sum + means[phase], 0)
/** Synchronous ranks have equal step times, so the slowest is the one that works longest without waiting. */
const ownOf = ({ meanMs }: Timed): number => totalOf(meanMs) - meanMs.wait
const bySlowest = (a: Timed, b: Timed): number => ownOf(b) - ownOf(a)
const slowestOf = (ranks: readonly Timed[]): Timed => ranks.reduce((a, b) => (ownOf(b) > ownOf(a) ? b : a))
const nameOf = ({ role, rank }: Timed): string => `${rolePrefix(role)}rank ${rank}`
const milliseconds = (ms: number): string =>
  ms.toLocaleString('en-US', { minimumFractionDigits: 1, maximumFractionDigits: 1 })

/** What all rows of the table share. */
interface Layout {
  phases: Phase[]
  longestMs: number
  isSlowestFirst: boolean
}

interface Props {
  status: FullStatus
  groupBy: string
  isSlowestFirst: boolean
}

export function PhasesCard({ status, groupBy, isSlowestFirst }: Props): JSX.Element | null {
  const { phases: roles = [] } = status
  const ranks = useMemo(() => {
    const placeOf = placesOf(status)
    return roles.flatMap(({ role = DEFAULT_ROLE, ranks: its }) =>
      its.map(({ rank, host, meanMs }): Timed => ({ ...placeOf(role, rank), host, meanMs })),
    )
  }, [status])
  if (ranks.length === 0) return null
  const layout: Layout = {
    phases: PHASES.filter((phase) => ranks.some(({ meanMs }) => meanMs[phase] > 0)),
    longestMs: greatest(ranks.map(({ meanMs }) => totalOf(meanMs))),
    isSlowestFirst,
  }
  const worldSize = roles.reduce((sum, one) => sum + one.worldSize, 0)
  return (
    <section class="card phases" aria-label="Time per phase">
      <div class="card-head">
        <h2>Time per phase</h2>
        <small>
          Mean milliseconds per step{status.launches !== undefined && ' in the latest attempt'}
          {ranks.length < worldSize && `, of ${count(ranks.length)} of ${count(worldSize)} ranks`}. The rank
          that waits least holds up the others.
        </small>
      </div>
      <table class="table">
        <thead>
          <tr>
            <th>{groupBy === '' ? 'Rank' : 'Group'}</th>
            <td class="bars" />
            {layout.phases.map((phase) => (
              <th class="number" key={phase}>
                <i class={`fill ${phase}`} /> {LABELS[phase]}
              </th>
            ))}
            <th class="number">Step</th>
          </tr>
        </thead>
        <tbody>
          {groupBy === '' ? (
            <RankRows ranks={ranks} layout={layout} />
          ) : (
            <GroupRows groups={groupRanks(ranks, groupBy)} layout={layout} key={groupBy} />
          )}
        </tbody>
      </table>
    </section>
  )
}

/** A list that does not fit is sorted slowest first, so that it never hides the straggler. */
function RankRows({ ranks, layout }: { ranks: Timed[]; layout: Layout }): JSX.Element {
  const [shown, setShown] = useState(PHASE_ROWS_SHOWN)
  const sorted = layout.isSlowestFirst || ranks.length > shown ? ranks.toSorted(bySlowest) : ranks
  return (
    <>
      {sorted.slice(0, shown).map((one) => (
        <tr class="rank" key={nameOf(one)}>
          <th scope="row">
            {one.role === DEFAULT_ROLE ? capitalized(nameOf(one)) : nameOf(one)} <small>{one.host}</small>
          </th>
          <Times means={one.meanMs} layout={layout} />
        </tr>
      ))}
      <MoreRow shown={shown} total={ranks.length} what="ranks, slowest first" onMore={setShown} />
    </>
  )
}

function GroupRows({ groups, layout }: { groups: RankGroup<Timed>[]; layout: Layout }): JSX.Element {
  const [shown, setShown] = useState(PHASE_ROWS_SHOWN)
  const isSmall = groups.reduce((sum, { members }) => sum + members.length, 0) <= PHASE_ROWS_SHOWN
  const sorted =
    layout.isSlowestFirst || groups.length > shown
      ? groups.toSorted((a, b) => bySlowest(slowestOf(a.members), slowestOf(b.members)))
      : groups
  return (
    <>
      {sorted.slice(0, shown).map((group) => (
        <Group group={group} layout={layout} isOpenAtFirst={isSmall} key={group.label} />
      ))}
      <MoreRow shown={shown} total={groups.length} what="groups, by their slowest rank" onMore={setShown} />
    </>
  )
}

function Group(props: { group: RankGroup<Timed>; layout: Layout; isOpenAtFirst: boolean }): JSX.Element {
  const { label, members } = props.group
  const [isOpen, setOpen] = useState(props.isOpenAtFirst)
  const means = { ...members[0]!.meanMs }
  for (const phase of PHASES) {
    means[phase] = members.reduce((sum, { meanMs }) => sum + meanMs[phase], 0) / members.length
  }
  return (
    <>
      <tr class="group">
        <th scope="row">
          <button type="button" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
            <Icon name="chevron" />
            {label}
          </button>{' '}
          {members.length > 1 && (
            <small>
              mean of {count(members.length)}; slowest: {nameOf(slowestOf(members))}
            </small>
          )}
        </th>
        <Times means={means} layout={props.layout} />
      </tr>
      {isOpen && <RankRows ranks={members} layout={props.layout} />}
    </>
  )
}

function Times({ means, layout }: { means: PhaseMeans; layout: Layout }): JSX.Element {
  return (
    <>
      <td class="bars">
        <div class="stack" aria-hidden="true">
          {layout.phases.map((phase) => (
            <i
              class={`fill ${phase}`}
              style={{ width: cssPercent(means[phase] / layout.longestMs) }}
              title={`${LABELS[phase]}: ${milliseconds(means[phase])} ms`}
              key={phase}
            />
          ))}
        </div>
      </td>
      {layout.phases.map((phase) => (
        <td class="number" title={`${means[phase]} ms`} key={phase}>
          {milliseconds(means[phase])}
        </td>
      ))}
      <td class="number">{milliseconds(totalOf(means))}</td>
    </>
  )
}

function MoreRow(props: Parameters<typeof ShowMore>[0]): JSX.Element | null {
  if (props.shown >= props.total) return null
  return (
    <tr>
      <td colSpan={PHASES.length + 3}>
        <ShowMore {...props} />
      </td>
    </tr>
  )
}
