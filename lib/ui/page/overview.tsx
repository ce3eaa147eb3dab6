/** The overview tab: a run's notes, config, results, command and environment. */
import type { JSX } from 'preact'
import { OVERVIEW_ROWS_SHOWN } from '../limits.ts'
import type { FullStatus, RunLine } from '../types.ts'
import { Launches } from './overview/launches.tsx'
import { Card, Facts, ListCard } from './overview/parts.tsx'
import { Command, Environment, Git, Packages } from './overview/provenance.tsx'
import { Values } from './overview/values.tsx'
import { StepText } from './step/axis.tsx'
import { StepCell, useStepLabels } from './step/labels.tsx'
import { client } from './store.ts'
import { formatValue, size } from './words.ts'

export function Overview({ run, status }: { run: RunLine; status: FullStatus | null }): JSX.Element {
  if (status === null) return <p class="none">Loading…</p>
  // A run whose ledger cannot be read has a status without most fields.
  const isKnown = status.updatedAt !== 0
  const made = status.provenance ?? {}
  return (
    <div class="overview">
      <div>
        <Notes run={run} />
        <Launches launches={status.launches ?? []} />
        <Values title="Config" of={status.params} />
        <Values title="Other values" of={status.others} />
        {status.assets !== undefined && <Files run={run.id} assets={status.assets} />}
      </div>
      <div>
        <Values title="Summary" of={status.summary} />
        <Metrics run={run} />
      </div>
      <div>
        <Command made={made} />
        {isKnown && <Git made={made} />}
        {isKnown && <Environment status={status} />}
        <Packages made={made} />
      </div>
    </div>
  )
}

function Notes({ run: { notes, tags, group, project, key, user } }: { run: RunLine }): JSX.Element {
  const labels = tags.map((tag) => (
    <span class="tag" key={tag}>
      {tag}
    </span>
  ))
  return (
    <Card title="Notes and tags">
      <Facts
        facts={[
          ['Notes', notes || '–'],
          ['Tags', tags.length === 0 ? '–' : labels],
          ['Group', group],
          ['Project', project || null],
          ['Key', key],
          ['User', user],
        ]}
      />
    </Card>
  )
}

function MetricRow({ run, of }: { run: RunLine; of: RunLine['metrics'][number] }): JSX.Element {
  const { metric, value, step, best, bestStep, goal, isOverall } = of
  return (
    <tr>
      <td>{metric}</td>
      <td class="number" title={String(value)}>
        {formatValue(value, metric)}{' '}
        <small>{isOverall ? 'whole run' : <StepText {...{ run, metric, step }} />}</small>
      </td>
      <td class="number" title={best === undefined ? undefined : String(best)}>
        {formatValue(best, metric)}
        {bestStep !== undefined && (
          <small>
            {goal !== undefined && `${goal}, `}
            <StepText {...{ run, metric }} step={bestStep} />
          </small>
        )}
      </td>
    </tr>
  )
}

/** Metrics with a declared goal come first. */
const Metrics = ({ run }: { run: RunLine }): JSX.Element => (
  <ListCard
    title="Metrics"
    rows={run.metrics.toSorted((a, b) => Number(a.best === undefined) - Number(b.best === undefined))}
    textOf={({ metric }) => metric}
    show={(rows) => (
      <table class="table">
        <thead>
          <tr>
            <th>Metric</th>
            <th class="number">Last</th>
            <th class="number">Best</th>
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <MetricRow key={row.metric} run={run} of={row} />
          ))}
        </tbody>
      </table>
    )}
  />
)

function Files({ run, assets }: { run: string; assets: NonNullable<FullStatus['assets']> }): JSX.Element {
  const labels = useStepLabels(assets.newest.map(({ step }) => ({ run, step })))
  return (
    <ListCard
      title={
        assets.count > assets.newest.length && assets.newest.length >= OVERVIEW_ROWS_SHOWN
          ? 'Newest files'
          : 'Files'
      }
      rows={assets.newest.toReversed()}
      textOf={({ name, type }) => `${name} ${type}`}
      show={(rows) => (
        <table class="table">
          <thead>
            <tr>
              <th>Name</th>
              <th>Type</th>
              <th class="number">{labels.name ?? 'Step'}</th>
              <th class="number">Rank</th>
              <th class="number">Size</th>
            </tr>
          </thead>
          <tbody>
            {rows.map(({ name, type, step, rank, size: bytes, sha256 }, at) => (
              <tr key={at}>
                <td>
                  {client.isSaved || sha256 === null ? (
                    name
                  ) : (
                    <a href={client.assetUrl(run, sha256)}>{name}</a>
                  )}
                </td>
                <td>{type}</td>
                <td class="number">
                  <StepCell labels={labels} of={{ run, step }} />
                </td>
                <td class="number">{rank}</td>
                <td class="number">{bytes === null ? '–' : size(bytes)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    />
  )
}
