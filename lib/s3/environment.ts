/**
 * Credentials, region and server from the variables and shared files of the AWS CLI.
 *
 * Nothing here uses the network: the instance metadata service, STS and SSO are never asked. A profile
 * reaches them by `credential_process`. No error repeats a secret.
 */
import { join } from 'node:path'
import { ask, parseJson } from '../base/subprocess.ts'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { readPlain } from '../base/files.ts'
import { CONFIG_BYTES_MAX, KEY_COMMAND_MS } from '../config/limits.ts'
import { decodeText } from '../record/decode.ts'
import { isRegion, type Endpoint } from './core-address.ts'
import { sectionOf } from './core-profiles.ts'

type Env = Readonly<Record<string, string | undefined>>
type Profile = ReadonlyMap<string, string>

export interface Credentials {
  accessKeyId: string
  secretAccessKey: string
  sessionToken?: string
}

export interface Access {
  endpoint: Endpoint
  caBundle: string | null
  /** The credentials, or the command line of a `credential_process`. */
  credentials: Credentials | string
  /** Where the credentials come from, for messages. */
  source: string
}

const variable = (env: Env, ...names: string[]): string | undefined =>
  names.map((name) => env[name]?.trim()).find((value) => value)

const profileName = (env: Env): string => variable(env, 'AWS_PROFILE', 'AWS_DEFAULT_PROFILE') ?? 'default'

/** The server that the user has named in place of AWS, or ''. Errors are left to `accessOf`. */
export function namedServerOf(env: Env): string {
  try {
    return endpointOf(env, readProfile(env, profileName(env))).url ?? ''
  } catch {
    return ''
  }
}

/** @throws RankzeroError CONFIG if there are no credentials, or a value cannot be used. */
export function accessOf(env: Env): Access {
  const name = profileName(env)
  const profile = readProfile(env, name)
  const ofEnv = keysOf((key) => variable(env, key.toUpperCase()))
  // The keys in a profile with a role only serve to assume that role.
  const ofProfile = profile.has('role_arn') ? null : keysOf((key) => profile.get(key))
  const credentials = ofEnv ?? ofProfile ?? profile.get('credential_process')
  if (credentials === undefined) {
    throw new RankzeroError('CONFIG',
      `no S3 credentials found in the environment or the AWS profile "${name}"`,
      'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or set AWS_PROFILE to a profile that has keys or a '
      + 'credential_process')
  }
  return {
    endpoint: endpointOf(env, profile), credentials,
    caBundle: variable(env, 'AWS_CA_BUNDLE') ?? profile.get('ca_bundle') ?? null,
    source: ofEnv === null ? `the AWS profile "${name}"` : 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY',
  }
}

/** Runs the `credential_process`, if there is one. @throws RankzeroError CONFIG. */
export async function credentialsOf({ credentials, source }: Access): Promise<Credentials> {
  const found = typeof credentials === 'string' ? await runProcess(credentials, source) : credentials
  // The error of an invalid header would repeat its value.
  if (/^[ -~]+$/.test(`${found.accessKeyId}${found.sessionToken ?? ''}`)) return found
  throw new RankzeroError('CONFIG',
    `the credentials from ${source} contain a line break or a non-ASCII character`,
    'copy the access key ID and the session token again')
}

async function runProcess(command: string, source: string): Promise<Credentials> {
  const answer = await ask(['sh', '-c', command], KEY_COMMAND_MS)
  const printed = parseJson<Record<string, string | null>>(answer?.stdout ?? '') ?? {}
  const { AccessKeyId: accessKeyId, SecretAccessKey: secretAccessKey, SessionToken: token } = printed
  if (answer?.status === 0 && accessKeyId && secretAccessKey) {
    return { accessKeyId, secretAccessKey, sessionToken: token ?? undefined }
  }
  const why = answer === null ? `timed out after ${KEY_COMMAND_MS / 1000} s`
    : answer.status === 0 ? 'printed no credentials' : `exited with status ${answer.status}`
  throw new RankzeroError('CONFIG', `the credential_process of ${source} ${why}`,
    'run that command in a shell to see what it needs')
}

function keysOf(valueOf: (name: string) => string | undefined): Credentials | null {
  const [accessKeyId, secretAccessKey] = [valueOf('aws_access_key_id'), valueOf('aws_secret_access_key')]
  if (accessKeyId === undefined || secretAccessKey === undefined) return null
  return { accessKeyId, secretAccessKey, sessionToken: valueOf('aws_session_token') }
}

function readProfile(env: Env, name: string): Profile {
  const config = readShared(env, 'AWS_CONFIG_FILE', 'config')
  const settings = sectionOf(config, `profile ${name}`, ...name === 'default' ? [name] : [])
  const keys = sectionOf(readShared(env, 'AWS_SHARED_CREDENTIALS_FILE', 'credentials'), name)
  // Without its profile, a call meant for a private server would go to AWS.
  if (settings === null && keys === null && name !== 'default') {
    throw new RankzeroError('CONFIG', `the AWS profile "${name}" is not in the config or credentials file`,
      'correct AWS_PROFILE, or add the profile to ~/.aws/config')
  }
  const services = sectionOf(config, `services ${settings?.get('services') ?? ''}`)
  return new Map([...settings ?? [], ...services ?? [], ...keys ?? []])
}

function readShared(env: Env, name: string, usual: string): string {
  const home = variable(env, 'HOME')
  const written = variable(env, name) ?? `~/.aws/${usual}`
  const path = written.startsWith('~/') ? home && join(home, written.slice(2)) : written
  if (path === undefined || path === '/dev/null') return ''
  try {
    return decodeText(readPlain(path, CONFIG_BYTES_MAX))
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR'].includes(errnoOf(cause))) return ''
    throw new RankzeroError('CONFIG', `${path} cannot be read: ${messageOf(cause)}`,
      `make it readable, or set ${name} to another file or to /dev/null`, { cause })
  }
}

function endpointOf(env: Env, profile: Profile): Endpoint {
  const region = variable(env, 'AWS_REGION', 'AWS_DEFAULT_REGION') ?? profile.get('region') ?? 'us-east-1'
  if (!isRegion(region)) {
    throw new RankzeroError('CONFIG', `${JSON.stringify(region)} is not a valid S3 region`,
      'set AWS_REGION to a name such as eu-central-1')
  }
  const written = variable(env, 'AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL')
    ?? profile.get('s3.endpoint_url') ?? profile.get('endpoint_url')
  if (written !== undefined && !(/^https?:\/\/[^@?#]+$/i.test(written) && URL.canParse(written))) {
    const shown = JSON.stringify(written.replace(/^(\w+:\/\/)?.*@/s, '$1(credentials)@'))
    throw new RankzeroError('CONFIG', `${shown} is not a valid S3 endpoint`,
      'write AWS_ENDPOINT_URL, or endpoint_url in the AWS profile, as https://HOST:PORT')
  }
  const style = profile.get('s3.addressing_style') ?? 'auto'
  const url = written === undefined ? null : new URL(written).href.replace(/\/+$/, '')
  return { region, url, isVirtual: style === 'auto' ? null : style === 'virtual' }
}
