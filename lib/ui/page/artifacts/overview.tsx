/** All artifacts of the directory: how the store has grown, who needs its bytes, and the names. */
import type { JSX } from 'preact'
import type { Storage } from '../../../artifact/retention/core-storage.ts'
import { ARTIFACT_ROWS_SHOWN } from '../../limits.ts'
import { GROUPINGS } from '../../artifacts/core-usage.ts'
import {
  RUN_ASSETS, type Grouping, type NameRow, type Overview, type StorageReport,
} from '../../artifacts/types.ts'
import { view } from '../store.ts'
import { count, dateTime, size } from '../words.ts'
import { GrowthCharts } from './growth.tsx'
import { ArtifactLink, RunLink } from './links.tsx'
import { History, Pager, Section, Table, type Column } from './tables.tsx'

/** Of aliases in a row, and of unreadable versions in a sentence. */
const LISTED_MAX = 6

const NAMES: Column<NameRow>[] = [
  ['name', ({ name }) => <ArtifactLink to={name} />, 'short'],
  ['type', ({ type }) => type, 'short'],
  ['aliases', ({ name, aliases }) => (
    <span class="labels">
      {aliases.slice(0, LISTED_MAX).map(({ alias, version }) => (
        <mark key={alias} class="alias">
          <ArtifactLink to={`${name}:${alias}`} text={`${alias} → ${version}`} />
        </mark>
      ))}
      {aliases.length > LISTED_MAX && `and ${count(aliases.length - LISTED_MAX)} more`}
    </span>
  )],
  ['updated', ({ at }) => dateTime(at), 'short'],
  ['versions', ({ versions }) => count(versions), 'number'],
  ['incomplete', ({ incomplete }) => incomplete === 0 ? '–' : <em>⚠ {count(incomplete)}</em>, 'number'],
]

export function OverviewPage({ names, history, storage }: Overview): JSX.Element {
  if (storage?.growth.at.length === 0) {
    return <p class="none">There are no artifacts yet. Log one with <code>run.artifact(name, path)</code>.</p>
  }
  return (
    <>
      {view.value.filter === ''
        && (storage === null ? <p class="legend">Calculating storage usage…</p> : <Stored {...storage} />)}
      <Section title="Names" note={<Pager {...names} />}><Table rows={names.rows} columns={NAMES} /></Section>
      <History {...history} />
    </>
  )
}

function Stored({ stored, logged, waiting, unreadable, growth, by }: StorageReport): JSX.Element {
  return (
    <>
      <p class="summary">
        {size(stored)} stored, {size(logged)} logged.
        {waiting > 0 && ` A later gc will free ${size(waiting)} of unreferenced files.`}
      </p>
      {unreadable.length > 0 && (
        <p class="problem">
          The files of {unreadable.slice(0, LISTED_MAX).join(', ')}
          {unreadable.length > LISTED_MAX && ' and others'} are not counted: their manifests cannot be read.
        </p>
      )}
      <GrowthCharts {...growth} />
      <div class="beside">{GROUPINGS.map((one) => <Shares key={one} by={one} groups={by[one]} />)}</div>
    </>
  )
}

function Shares({ by, groups }: { by: Grouping; groups: Storage[] }): JSX.Element {
  const widthOf = (bytes: number): string => `${100 * bytes / Math.max(1, groups[0]!.bytes)}%`
  const labelOf = ({ group }: Storage): JSX.Element | string => {
    if (by === 'run') return <RunLink run={group} />
    return by === 'name' && group !== RUN_ASSETS ? <ArtifactLink to={group} /> : group
  }
  const columns: Column<Storage>[] = [
    [groups.length < ARTIFACT_ROWS_SHOWN ? `by ${by}` : `by ${by} (largest)`, labelOf, 'short'],
    ['', ({ bytes, own }) => (
      <span class="share" title="The solid part is not shared with any other row.">
        <i style={{ width: widthOf(own) }} /><i style={{ width: widthOf(bytes - own) }} />
      </span>
    )],
    ['stored', ({ bytes }) => size(bytes), 'number'],
    ['only here', ({ own }) => size(own), 'number'],
  ]
  return (
    <section class="chart shares" aria-label={`Storage by ${by}`}>
      <Table rows={groups} columns={columns} />
    </section>
  )
}
