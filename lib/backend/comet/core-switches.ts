/** Removes what Comet's switches for git and environment details turn off. The run keeps all of it. Pure. */
import { sha256 } from '../../rank/sha256.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { MetricValue } from './core-values.ts'

/** Each setting, and its name below `comet.auto_log`. */
export const SWITCHES = {
  cometGitMetadata: 'git_metadata',
  cometEnvDetails: 'env_details',
  cometEnvHost: 'env_host',
  cometEnvGpu: 'env_gpu',
  cometEnvCpu: 'env_cpu',
  cometEnvNetwork: 'env_network',
  cometEnvDisk: 'env_disk',
} as const

type Switch = (typeof SWITCHES)[keyof typeof SWITCHES]

const isOn = (name: Switch, off: readonly string[]): boolean =>
  !off.includes(name) && !(name.startsWith('env_') && off.includes('env_details'))

/** Keeps the series of two nodes apart without naming them. */
const aliasOf = (host: string, run: string): string => `node-${sha256(`${run} ${host}`).slice(0, 6)}`

/** The status as Comet may see it. */
export function permittedStatus(status: RunStatus, off: readonly string[]): RunStatus {
  const { commit, branch, remote, packages, command, python, os } = status.provenance ?? {}
  const provenance = {
    ...(isOn('git_metadata', off) && { commit, branch, remote }),
    ...(isOn('env_details', off) && { packages }),
    ...(isOn('env_host', off) && { command, python, os }),
  }
  if (isOn('env_host', off)) return { ...status, provenance }
  const failed = status.failed.map((one) => ({ ...one, host: aliasOf(one.host, status.run) }))
  return { ...status, provenance, failed, members: [] }
}

/** By the first part of a name after its host. As in the SDK, memory and load count as CPU metrics. */
const SWITCH_OF_GROUP: Readonly<Record<string, Switch>> = {
  gpu: 'env_gpu',
  network: 'env_network',
  infiniband: 'env_network',
  disk: 'env_disk',
}

/** Of system metrics, which are named `sys/HOST/GROUP…`. */
export const permittedSamples = (
  values: readonly MetricValue[],
  off: readonly string[],
  run: string,
): MetricValue[] =>
  values.flatMap((value) => {
    const [prefix, host = '', group = '', ...rest] = value.metricName.split('/')
    if (!isOn(SWITCH_OF_GROUP[group] ?? 'env_cpu', off)) return []
    if (isOn('env_host', off)) return value
    return { ...value, metricName: [prefix, aliasOf(host, run), group, ...rest].join('/') }
  })
