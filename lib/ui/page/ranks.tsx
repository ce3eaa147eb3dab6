/** Every process that logged, the ones to look at first. */
import type { JSX } from 'preact'
import { rolePrefix } from '../../record/role-names.ts'
import type { Failure, MemberStatus } from '../../record/run-status.ts'
import type { FullStatus } from '../types.ts'
import { MapOfRanks } from './rank-map.tsx'
import { client, go } from './store.ts'
import { count, duration } from './words.ts'

const COLUMNS = ['rank', 'attempt', 'host', 'pid', 'state', 'last step', 'logged', 'lost', 'lag', '']
/** Rows of the table: of more ranks, those with something to say come first. */
const ROWS_MAX = 256

const seatOf = ({ role, rank }: { role?: string; rank: number }): string => `${rolePrefix(role)}${rank}`

export function Ranks({ run, status }: { run: string; status: FullStatus | null }): JSX.Element {
  if (status === null) return <p class="none">…</p>
  const { members, failed, health } = status
  const slow = new Map(health.stragglers.map((one) => [seatOf(one), one.ratio]))
  const failures = new Map(failed.map((one) => [`${one.rank} ${one.pid}`, one]))
  const failureOf = ({ rank, pid }: MemberStatus): Failure | undefined => failures.get(`${rank} ${pid}`)
  const weight = (one: MemberStatus): number => (failureOf(one) ? 2 : 0) + (slow.has(seatOf(one)) ? 1 : 0)
  const sorted = [...members].sort(
    (a, b) => weight(b) - weight(a) || (a.role ?? '').localeCompare(b.role ?? '')
      || a.rank - b.rank || a.attempt - b.attempt,
  )
  return (
    <>
      <MapOfRanks run={run} status={status} />
      <table class="table">
        <thead>
          <tr>
            {COLUMNS.map((name) => (
              <th key={name}>{name}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {sorted.slice(0, ROWS_MAX).map((one) => (
            <Member one={one} failure={failureOf(one)} ratio={slow.get(seatOf(one))} key={one.instance} />
          ))}
        </tbody>
      </table>
      {sorted.length > ROWS_MAX && <p class="none">and {count(sorted.length - ROWS_MAX)} more</p>}
    </>
  )
}

function Member({
  one,
  failure,
  ratio,
}: {
  one: MemberStatus
  failure: Failure | undefined
  ratio: number | undefined
}): JSX.Element {
  const { rank, attempt, host, pid, state, lastStep, logged, lost, lagMs } = one
  const how =
    failure !== undefined
      ? howItEnded(failure)
      : ratio !== undefined
        ? `${ratio.toFixed(1)} × the median step time`
        : ''
  return (
    <tr class={failure ? 'bad' : ratio ? 'odd' : ''}>
      <td>
        {client.isSaved ? (
          seatOf(one)
        ) : (
          <button type="button" title="show charts of this rank" onClick={() => go({ rank, tab: 'charts' })}>
            {seatOf(one)}
          </button>
        )}
      </td>
      <td>{attempt}</td>
      <td>{host}</td>
      <td>{pid}</td>
      <td>{state}</td>
      <td>{lastStep === null ? '–' : count(lastStep)}</td>
      <td>{count(logged)}</td>
      <td>{count(lost)}</td>
      <td>{duration(lagMs)}</td>
      <td>{how}</td>
    </tr>
  )
}

function howItEnded({ signal, exit, error }: Failure): string {
  const how = signal ?? `exit status ${exit ?? 'unknown'}`
  return error === undefined ? how : `${how}, ${error.type}: ${error.message}`
}
