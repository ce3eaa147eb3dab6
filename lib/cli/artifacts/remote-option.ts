/** The option by which commands of `rankzero artifacts` work on a bucket. */
import { dirOf, type Shared } from '../define.ts'
import { commandSources } from '../sources.ts'
import { RemoteArtifacts } from './remote.ts'

export interface RemoteFlags extends Shared {
  remote?: string
}

export const REMOTE_OPTION = ['--remote <URL>', 'use s3://BUCKET/PREFIX in place of the local store'] as const

export const remoteOf = (flags: RemoteFlags): RemoteArtifacts =>
  new RemoteArtifacts(dirOf(flags), flags.remote, commandSources())
