/** Artifacts for people. */
import type { ArtifactFile, AuditLine, Version } from '../../artifact/registry.ts'
import type { Diff } from '../../artifact/core-diff.ts'
import type { Lineage, Step } from '../../artifact/core-lineage.ts'
import { ABANDONED_TAG } from '../../artifact/core-names.ts'
import { labelerOf } from '../../artifact/core-projects.ts'
import type { Storage } from '../../artifact/retention/core-storage.ts'
import type { GcReport } from '../../artifact/retention/gc.ts'
import { brief, count, plural } from '../../base/terminal.ts'
import { validationFirst } from '../../reader/core-metric-order.ts'
import { style, table } from '../io/output.ts'

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
const VALUES_SHOWN = 3

export function size(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.max(0, Math.floor(Math.log2(Math.max(1, bytes)) / 10)))
  return `${power === 0 ? bytes : (bytes / 1024 ** power).toFixed(1)} ${UNITS[power]}`
}

export const time = (ms: number): string => new Date(ms).toISOString().slice(0, 16).replace('T', ' ')

export function storageText(by: string, rows: readonly Storage[]): string {
  return table([by, 'versions', 'stored', 'exclusive'], rows.map(({ group, versions, bytes, own }) =>
    [group, count(versions), size(bytes), size(own)]))
}

export function versionsText(versions: readonly Version[], latest: ReadonlySet<string>): string {
  const labelOf = labelerOf(versions)
  const rows = versions.map((one) => {
    const id = `${one.name}:${one.version}`
    const aliases = [...latest.has(id) ? ['latest'] : [], ...one.aliases]
    const names = validationFirst(Object.keys(one.metrics))
    const values = names.slice(0, VALUES_SHOWN).map((name) => `${name} ${brief(one.metrics[name]!)}`)
    if (names.length > VALUES_SHOWN) values.push(`${count(names.length - VALUES_SHOWN)} more in --json`)
    if (values.length > 0 && !one.metricsVerified) values.push('(unverified)')
    const state = one.state === 'complete' ? [] : [`incomplete: missing rank ${one.missing.join(', ')}`]
    if (one.abandoned) state.push('abandoned by a rewind')
    const tags = Object.entries(one.tags).filter(([key]) => key !== ABANDONED_TAG)
      .map(([key, value]) => `${key}=${value}`)
    return [
      `${labelOf(one)}:${one.version}`, aliases.join(', ') || null, time(one.at), one.run, one.step,
      count(one.files), size(one.bytes), [...state, ...values, ...tags].join(', '),
    ]
  })
  return table(['version', 'aliases', 'created', 'run', 'step', 'files', 'size', 'values'], rows)
}

const fileText = ({ path, size: bytes, uri }: ArtifactFile): string =>
  `${path}  ${uri ?? size(bytes ?? 0)}`

export function diffText({ added, removed, changed, same }: Diff): string {
  return [
    ...removed.map((file) => style('red', `- ${fileText(file)}`)),
    ...added.map((file) => style('green', `+ ${fileText(file)}`)),
    ...changed.map(({ before, after }) => `~ ${fileText(before)} → ${after.uri ?? size(after.size ?? 0)}`),
    `${plural(same, 'file')} unchanged`,
  ].map((line) => `${line}\n`).join('')
}

export function lineageText({ version, madeFrom, usedBy }: Lineage): string {
  const lines = (steps: readonly Step[], depth: number): string[] => steps.flatMap(({ what, run, further }) =>
    [`${'  '.repeat(depth)}${what}${run === null ? '' : `  (run ${run})`}`, ...lines(further, depth + 1)])
  return [
    `${style('bold', `${version.name}:${version.version}`)}  created by run ${version.run}`,
    'inputs', ...madeFrom.length === 0 ? ['  no recorded inputs'] : lines(madeFrom, 1),
    'used by', ...usedBy.length === 0 ? ['  no recorded uses'] : lines(usedBy, 1),
  ].map((line) => `${line}\n`).join('')
}

export function auditText(lines: readonly AuditLine[]): string {
  const rows = lines.map(({ at, who, what, name, version, detail }) =>
    [new Date(at).toISOString(), who, what, version === null ? name : `${name}:${version}`, detail])
  return table(['time', 'actor', 'action', 'version', 'detail'], rows)
}

export function gcText({ verdicts, frees, freed, waiting }: GcReport, isDry: boolean): string {
  const [go, free, wait] = isDry
    ? ['would be removed', 'would be freed now', 'would be freed after the grace period']
    : ['removed', 'freed', 'to be freed after the grace period']
  const labelOf = labelerOf(verdicts.map(({ version }) => version))
  const rows = verdicts.map(({ version, keep, rule }) => [
    `${labelOf(version)}:${version.version}`, keep.length > 0 ? 'kept' : style('red', go),
    size(version.bytes),
    [
      ...version.abandoned ? ['abandoned by a rewind'] : [],
      ...keep.length > 0 ? keep : [rule === null ? '--assets-of' : `rule ${rule.text}`],
    ].join(', '),
  ])
  const going = verdicts.filter(({ keep }) => keep.length === 0).length
  const names = Object.entries(frees).filter(([, bytes]) => bytes > 0)
  const until = waiting.until === null ? '' : ` (from ${time(waiting.until)} UTC)`
  return [
    ...rows.length === 0 ? [] : [table(['version', '', 'size', 'reason'], rows), '\n'],
    `${plural(going, 'version')} ${go}\n`,
    ...names.map(([name, bytes]) => `  ${name}: ${size(bytes)} no longer referenced\n`),
    `${size(freed.bytes)} in ${plural(freed.contents, 'file')} ${free}\n`,
    `${size(waiting.bytes)} in ${plural(waiting.contents, 'file')} ${wait}${until}\n`,
  ].join('')
}
