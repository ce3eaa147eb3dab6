/** What was said of a run, or of several beside each other: parameters that differ come first. */
import type { JSX } from 'preact'
import type { RunStatus } from '../../record/run-status.ts'
import { differences } from '../core-list.ts'
import type { RunLine } from '../types.ts'
import { addressOf, client } from './store.ts'
import { brief, count } from './words.ts'

/** The newest; `rankzero status --json` has more. */
const ASSETS_SHOWN = 200

export function About({ runs, status }: { runs: readonly RunLine[]; status: RunStatus | null }): JSX.Element {
  const metrics = [...new Set(runs.flatMap((run) => run.metrics.map(({ metric }) => metric)))].sort()
  const byName = new Map(runs.map((run) => [run, new Map(run.metrics.map((one) => [one.metric, one]))]))
  const assigned = differences(runs.map((run) => ({ ...run, params: run.summary ?? {} })))
  const valueOf = (run: RunLine, metric: string): string => {
    const found = byName.get(run)!.get(metric)
    return found?.best === undefined
      ? brief(found?.value)
      : `${brief(found.value)} (best ${brief(found.best)})`
  }
  return (
    <div class="about">
      {runs.map(
        ({ id, tags, group, notes }) =>
          (tags.length > 0 || group !== null || notes !== null) && (
            <p key={id}>
              {runs.length > 1 && <b>{id} </b>}
              {group !== null && (
                <>
                  group <b>{group}</b>{' '}
                </>
              )}
              {tags.map((tag) => (
                <mark key={tag}>{tag}</mark>
              ))}{' '}
              {notes}
            </p>
          ),
      )}
      <Table
        title="hyperparameter"
        runs={runs}
        rows={differences(runs).map(({ key, values, differs }) => ({
          name: key,
          values,
          isOdd: differs && runs.length > 1,
        }))}
      />
      <Table
        title="summary"
        runs={runs}
        rows={assigned.map(({ key, values }) => ({ name: key, values, isOdd: false }))}
      />
      <Table
        title="last value"
        runs={runs}
        rows={metrics.map((metric) => ({
          name: metric,
          values: runs.map((run) => valueOf(run, metric)),
          isOdd: false,
        }))}
      />
      {status?.assets !== undefined && <Assets run={runs[0]!.id} assets={status.assets} />}
    </div>
  )
}

type Listed = NonNullable<RunStatus['assets']>

/** Files of a run, the newest first. Charts show those that can be seen or heard. */
function Assets({ run, assets }: { run: string; assets: Listed }): JSX.Element {
  const listed = assets.newest.slice(-ASSETS_SHOWN).reverse()
  return (
    <>
      <table class="table">
        <thead>
          <tr>
            <th>asset</th>
            <th>type</th>
            <th>step</th>
            <th>rank</th>
            <th class="number">bytes</th>
          </tr>
        </thead>
        <tbody>
          {listed.map((one) => (
            <tr key={`${one.name} ${one.step} ${one.rank}`}>
              <td>
                {client.isSaved || one.sha256 === null ? (
                  one.name
                ) : (
                  <a href={addressOf(run, one.sha256)}>{one.name}</a>
                )}
              </td>
              <td>{one.type}</td>
              <td>{one.step === null ? '–' : count(one.step)}</td>
              <td>{one.rank}</td>
              <td class="number">{one.size === null ? '–' : count(one.size)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {assets.count > listed.length && <p class="legend">and {count(assets.count - listed.length)} more</p>}
    </>
  )
}

interface Row {
  name: string
  values: (string | null)[]
  isOdd: boolean
}

function Table({
  title,
  runs,
  rows,
}: {
  title: string
  runs: readonly RunLine[]
  rows: readonly Row[]
}): JSX.Element | null {
  if (rows.length === 0) return null
  return (
    <table class="table">
      <thead>
        <tr>
          <th>{title}</th>
          {runs.map(({ id, name }) => (
            <th key={id} title={id}>
              {name || id.slice(-6)}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ name, values, isOdd }) => (
          <tr key={name} class={isOdd ? 'odd' : ''}>
            <td>{name}</td>
            {values.map((value, at) => (
              <td key={at}>{value ?? '–'}</td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  )
}
