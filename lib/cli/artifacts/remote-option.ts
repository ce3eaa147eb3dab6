/** The options by which commands of `rankzero artifacts` choose a bucket and a project. */
import { artifactsUrlOf } from '../../base/bucket-dir.ts'
import { dirOf, type Shared } from '../define.ts'
import { commandSources } from '../options/sources.ts'
import { callerProject } from '../../reader/artifacts/open.ts'
import { RemoteArtifacts } from '../../reader/artifacts/remote.ts'

export interface RemoteFlags extends Shared {
  remote?: string
  project?: string
}

export const REMOTE_OPTION = ['--remote <URL>', 'Use s3://BUCKET/PREFIX instead of the local store'] as const

export const PROJECT_OPTION =
  ['--project <P>', 'Look up a bare NAME in this project (default: the project setting)'] as const

export const projectOf = ({ project }: RemoteFlags): string | undefined =>
  callerProject({ ...commandSources(), flags: { project } })

export const remoteOf = (flags: RemoteFlags): RemoteArtifacts =>
  new RemoteArtifacts(dirOf(flags), flags.remote, commandSources(), projectOf(flags))

/** The bucket of `--remote`, or else that of the runs. Undefined: the local store is meant. */
export const remoteUrlOf = (flags: RemoteFlags): string | undefined =>
  flags.remote ?? artifactsUrlOf(dirOf(flags))
