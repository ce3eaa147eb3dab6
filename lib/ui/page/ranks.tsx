/** The Ranks tab: goodput, time per phase, the heatmap, and every process that logged. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { rolePrefix } from '../../record/role-names.ts'
import type { Failure, MemberStatus } from '../../record/run-status.ts'
import { groupingsOf } from '../model/core-rank-groups.ts'
import type { FullStatus } from '../types.ts'
import { GoodputCard } from './all-ranks/goodput.tsx'
import { PROCESS_ROWS_SHOWN } from './all-ranks/limits.ts'
import { PhasesCard } from './all-ranks/phases.tsx'
import { ShowMore } from './all-ranks/show-more.tsx'
import { MapOfRanks } from './rank-map.tsx'
import { type RunStep, StepCell, useStepLabels } from './step/labels.tsx'
import { client, go, view } from './store.ts'
import { count, formatDuration } from './words.ts'

const columnsOf = (axis: string): string[] =>
  ['Rank', 'Attempt', 'Host', 'PID', 'State', `Last ${axis}`, 'Logged', 'Lost', 'Lag', 'Problem']

const seatOf = ({ role, rank }: { role?: string; rank: number }): string => `${rolePrefix(role)}${rank}`

export function Ranks({ run, status }: { run: string; status: FullStatus | null }): JSX.Element {
  if (status === null) return <p class="none">Loading…</p>
  const { order, rankGroup } = view.value
  const groupings = groupingsOf(status)
  const groupBy = groupings.some(({ key }) => key === rankGroup) ? rankGroup : ''
  const isHighestFirst = order === 'highest'
  const choose = (group: string, isHighest: boolean): void =>
    go({ rankGroup: group, order: isHighest ? 'highest' : 'rank' })
  return (
    <div class="all-ranks">
      {status.goodput !== undefined && <GoodputCard goodput={status.goodput} />}
      <div class="rank-controls">
        <label class="field">
          Group ranks by
          <select value={groupBy} onChange={(event) => choose(event.currentTarget.value, isHighestFirst)}>
            <option value="">None</option>
            {groupings.map(({ key, label }) => (
              <option key={key} value={key}>{label}</option>
            ))}
          </select>
        </label>
        <button type="button" aria-pressed={isHighestFirst} onClick={() => choose(groupBy, !isHighestFirst)}>
          Highest first
        </button>
        <span class="spacer" />
        {status.phases === undefined && (
          <small>Time per phase and goodput need PyTorch optimizer steps and diagnosis turned on.</small>
        )}
      </div>
      <PhasesCard status={status} groupBy={groupBy} isSlowestFirst={isHighestFirst} />
      <MapOfRanks run={run} status={status} groupBy={groupBy} />
      {status.members.length > 0 && <Processes run={run} status={status} />}
    </div>
  )
}

function Processes({ run, status }: { run: string; status: FullStatus }): JSX.Element {
  const [shown, setShown] = useState(PROCESS_ROWS_SHOWN)
  const { members, failed, health } = status
  const slow = new Map(health.stragglers.flatMap((one) =>
    // Earlier releases also stored suspicions, without a finding.
    one.finding === undefined ? [] : [[seatOf(one), one.ratio] as const]))
  const failures = new Map(failed.map((one) => [`${one.rank} ${one.pid}`, one]))
  const failureOf = ({ rank, pid }: MemberStatus): Failure | undefined => failures.get(`${rank} ${pid}`)
  const weight = (one: MemberStatus): number => (failureOf(one) ? 2 : 0) + (slow.has(seatOf(one)) ? 1 : 0)
  const sorted = [...members].sort(
    (a, b) => weight(b) - weight(a) || (a.role ?? '').localeCompare(b.role ?? '')
      || a.rank - b.rank || a.attempt - b.attempt,
  )
  const newest = new Map(members.toSorted((a, b) => a.attempt - b.attempt).map((one) => [seatOf(one), one]))
  const lastOf = (one: MemberStatus): RunStep => {
    const { rank, attempt, lastStep: step, role = DEFAULT_ROLE } = one
    const size = status.launches?.findLast((launch) => launch.role === role)?.ranks ?? Infinity
    // The status does not say when a replaced process ended, so any rewind may have discarded its step.
    const isReplaced = attempt !== newest.get(seatOf(one))?.attempt || rank >= size
    return { run, role, step, ...(isReplaced && { at: 0 }) }
  }
  const labels = useStepLabels(sorted.slice(0, shown).map(lastOf))
  return (
    <section class="card processes" aria-label="Processes">
      <h2>Processes</h2>
      <table class="table">
        <thead>
          <tr>
            {columnsOf(labels.name ?? 'step').map((name) => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {sorted.slice(0, shown).map((one) => (
            <Member
              key={one.instance}
              one={one}
              last={<StepCell labels={labels} of={lastOf(one)} />}
              rankRole={status.roles === undefined ? '' : (one.role ?? DEFAULT_ROLE)}
              failure={failureOf(one)}
              ratio={slow.get(seatOf(one))}
            />
          ))}
        </tbody>
      </table>
      <ShowMore shown={shown} total={sorted.length} what="processes, problems first" onMore={setShown} />
    </section>
  )
}

function Member({
  one,
  last,
  rankRole,
  failure,
  ratio,
}: {
  one: MemberStatus
  last: JSX.Element
  rankRole: string
  failure: Failure | undefined
  ratio: number | undefined
}): JSX.Element {
  const { rank, attempt, host, pid, state, logged, lost, lagMs } = one
  const how =
    failure !== undefined
      ? howItEnded(failure)
      : ratio !== undefined
        ? `${ratio.toFixed(1)} × the work time of a typical rank`
        : ''
  return (
    <tr class={failure ? 'bad' : ratio ? 'odd' : ''}>
      <td>
        {client.isSaved ? (
          seatOf(one)
        ) : (
          <button
            type="button"
            title="Show this rank's metrics"
            onClick={() => go({ rank, rankRole, tab: 'charts' })}
          >
            {seatOf(one)}
          </button>
        )}
      </td>
      <td>{attempt}</td>
      <td>{host}</td>
      <td>{pid}</td>
      <td>{state}</td>
      <td>{last}</td>
      <td>{count(logged)}</td>
      <td>{count(lost)}</td>
      <td>{formatDuration(lagMs)}</td>
      <td>{how}</td>
    </tr>
  )
}

function howItEnded({ signal, exit, error }: Failure): string {
  const how = signal ?? `exit status ${exit ?? 'unknown'}`
  return error === undefined ? how : `${how}, ${error.type}: ${error.message}`
}
