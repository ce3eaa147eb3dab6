/** One version: where it came from, its values and its files. */
import type { JSX } from 'preact'
import { validationFirst } from '../../../reader/core-metric-order.ts'
import { commandLine } from '../../../record/command-line.ts'
import type { FileRow, VersionDetails } from '../../artifacts/types.ts'
import { inSight } from '../../model/core-list.ts'
import { RunStepText } from '../step/labels.tsx'
import { client, dir, view } from '../store.ts'
import { dateTime, size } from '../words.ts'
import { Lineage } from './lineage.tsx'
import { RunLink, stepOfVersion } from './links.tsx'
import { History, Labels, Pager, Section, Table, type Column } from './tables.tsx'

const DIGEST_CHARS = 12

const digestOf = (sha256: string | null): JSX.Element | string =>
  sha256 === null ? '–' : <code title={sha256}>{sha256.slice(0, DIGEST_CHARS)}</code>

function pathCell(version: string, { path, uri, problem }: FileRow): JSX.Element {
  if (uri !== undefined || client.isSaved)
    return (
      <>
        {path}
        {uri !== undefined && <small> → {uri}</small>}
      </>
    )
  return (
    <>
      <a href={`api/artifact-file?${new URLSearchParams({ version, path })}`} title="Download" download>
        {path}
      </a>
      {problem !== undefined && <p class="field-error" role="alert">The download failed: {problem}</p>}
    </>
  )
}

const filesOf = (version: string): Column<FileRow>[] => [
  ['path', (file) => pathCell(version, file)],
  ['sha256', ({ sha256 }) => digestOf(sha256), 'short'],
  ['rank', ({ rank }) => rank, 'number'],
  ['size', (file) => file.size === null ? '–' : size(file.size), 'number'],
]

export function VersionPage(version: VersionDetails): JSX.Element {
  const { id, type, run, step, at, bytes, digest, metrics, metadata, listed, lineage, history } = version
  const noted = Object.entries(metadata)
    .map(([key, value]) => [key, typeof value === 'string' ? value : JSON.stringify(value)])
  const place = dir.value === '' ? [] : ['--dir', dir.value]
  return (
    <>
      <p class="summary"><b>{id}</b> <Labels {...version} /></p>
      <p class="legend">
        {type} · {size(bytes)} · created {dateTime(at)} by run <RunLink run={run} />
        {step !== null && <> at <RunStepText {...stepOfVersion(version)} /></>} · manifest {digestOf(digest)}
        {` · project ${version.project}`}
        {!version.metricsVerified && ' · metrics from an earlier release, possibly of a later step'}
      </p>
      <code class="command">
        {commandLine(['rankzero', 'artifacts', 'get', id, '--out', 'DIR', ...place])}
      </code>
      {view.value.filter === '' && (
        <>
          <Lineage {...lineage} key={id} />
          <div class="beside">
            <Values
              title="Metrics"
              rows={validationFirst(inSight(Object.keys(metrics))).map((m) => [m, String(metrics[m])])}
            />
            <Values title="Metadata" rows={noted} />
          </div>
          <History {...history} />
        </>
      )}
      {'problem' in listed ? <Section title="Files"><p class="problem">{listed.problem}</p></Section> : (
        <Section title="Files" note={<Pager {...listed} />}>
          <Table rows={listed.rows} columns={filesOf(id)} />
        </Section>
      )}
    </>
  )
}

const Values = ({ title, rows }: { title: string; rows: string[][] }): JSX.Element | null =>
  rows.length === 0 ? null : (
    <Section title={title}>
      <Table rows={rows} columns={[['name', ([name]) => name], ['value', ([, value]) => value]]} />
    </Section>
  )
