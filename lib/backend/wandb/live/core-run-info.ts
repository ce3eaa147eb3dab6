/** What `UpsertBucket` and the metadata files say of a run. Pure. */
import type { RunStatus } from '../../../record/run-status.ts'
import type { BackendPlace } from '../../port.ts'
import { environmentOf, requirementsOf, runFactsOf } from '../core-facts.ts'
import { validAlertTitle, validTag } from '../core-names.ts'
import { objectText } from './core-read.ts'

const [METADATA, REQUIREMENTS] = ['wandb-metadata.json', 'requirements.txt']

/** No asset has these names (../files.ts). */
export const isAsset = (name: string): boolean => name !== METADATA && name !== REQUIREMENTS

/** The variables of `UpsertBucket` that have a value, without those that identify the run. */
export function variablesOf(
  status: RunStatus,
  place: BackendPlace,
  axes: ReadonlyMap<string, string>,
): Record<string, string | readonly string[]> {
  const { id, name, group, notes, tags, host, commit, remote, jobType, config } = runFactsOf(status, place)
  // `t` is the SDK's telemetry. When it resumes a run, it takes one without `t` for one that never started.
  const own = JSON.stringify({ t: {}, m: definitionsOf(axes), e: { [id]: metadataOf(status, id) } })
  const entries = [...config, ['_wandb', own] as const]
  const variables = {
    displayName: name,
    groupName: group,
    notes,
    tags,
    host,
    commit,
    repo: remote,
    jobType,
    program: environmentOf(status).program,
    config: objectText(entries.map(([key, json]) => [key, `{"value":${json}}`])),
  }
  return Object.fromEntries(Object.entries(variables).filter(([, value]) => value.length > 0))
}

export const missingTag = (text: string): string => validTag(`rankzero: ${text}`)

/** Their content by name. */
export function metadataFilesOf(status: RunStatus, id: string): Record<string, string> {
  const requirements = requirementsOf(status)
  return {
    [METADATA]: JSON.stringify(metadataOf(status, id)),
    ...(requirements !== '' && { [REQUIREMENTS]: requirements }),
  }
}

export interface Alert {
  /** From 1, over all launches of the run. */
  number: number
  variables: { title: string; text: string; severity: string }
}

const SEVERITIES: Readonly<Record<string, string>> = { info: 'INFO', warning: 'WARN', error: 'ERROR' }

/** The alerts after number `last`, oldest first. */
export function alertsAfter({ findings = [] }: RunStatus, last: number): Alert[] {
  const alerts = findings.flatMap(({ kind, id, title = '', message, level }) => {
    const number = Number(id.slice('alert:'.length))
    if (kind !== 'alert' || number <= last) return []
    const short = validAlertTitle(title)
    // The message begins with the whole title.
    const text = short === title ? message.slice(`${title}: `.length) : message
    return { number, variables: { title: short, text, severity: SEVERITIES[level ?? ''] ?? 'INFO' } }
  })
  return alerts.toSorted((a, b) => a.number - b.number)
}

function metadataOf(status: RunStatus, writerId: string): object {
  const { os, python, program, args, directory, host, gpu, gpus, startedAt } = environmentOf(status)
  const { remote, commit } = status.provenance ?? {}
  return {
    os,
    python,
    startedAt: new Date(startedAt).toISOString(),
    args,
    program,
    root: directory,
    host,
    ...(commit && { git: { remote, commit } }),
    ...(gpus > 0 && { gpu, gpu_count: gpus }),
    writerId,
  }
}

/** `define_metric` is kept in the config, with protobuf field numbers as keys and axes by index from 1. */
function definitionsOf(axes: ReadonlyMap<string, string>): object[] {
  const names = [...new Set([...axes.keys(), ...axes.values()])]
  const indexes = new Map(names.map((name, at) => [name, at + 1]))
  return names.map((name) => {
    const axis = axes.get(name)
    return axis === undefined
      ? { 1: name, 6: [], 7: [] }
      : { 1: name, 5: indexes.get(axis), 6: [1, 3], 7: [] }
  })
}
