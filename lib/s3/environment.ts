/** Region, server and the source of credentials, from the variables and shared files of the AWS CLI. */
import { RankzeroError } from '../base/errors.ts'
import { isRegion, type Endpoint } from './core-address.ts'
import {
  readProfile, sharedFilesOf, variable, type Env, type Profile, type SharedFiles,
} from './shared-files.ts'

export interface Credentials {
  accessKeyId: string
  secretAccessKey: string
  sessionToken?: string
  expiration?: Date
}

export interface Access {
  endpoint: Endpoint
  caBundle: string | null
  files: SharedFiles
  /** The keys in the variables, or the first provider that is configured. */
  credentials: Credentials | 'profile' | 'web identity' | 'container' | 'instance'
  /** Where the credentials come from, for messages. */
  source: string
}

const PROFILE_SOURCE = /^(aws_access_key_id|role_arn|credential_process|sso_\w+|login_session)$/

/** The server that the user has named in place of AWS, or ''. Errors are left to `accessOf`. */
export const namedServerOf = (env: Env): Promise<string> =>
  accessOf(env).then(({ endpoint }) => endpoint.url ?? '', () => '')

/** Makes no network call. @throws RankzeroError CONFIG if a value cannot be used. */
export async function accessOf(env: Env): Promise<Access> {
  const files = sharedFilesOf(env)
  const profile = await readProfile(files)
  const [credentials, source] = sourceOf(env, profile, files.profile)
  return {
    endpoint: endpointOf(env, profile), files, credentials, source,
    caBundle: variable(env, 'AWS_CA_BUNDLE') ?? profile['ca_bundle'] ?? null,
  }
}

/** Keys in variables win over AWS_PROFILE, as in the AWS CLI. The JavaScript SDK has it reversed. */
function sourceOf(env: Env, profile: Profile, name: string): [Access['credentials'], string] {
  const accessKeyId = variable(env, 'AWS_ACCESS_KEY_ID')
  const secretAccessKey = variable(env, 'AWS_SECRET_ACCESS_KEY')
  if (accessKeyId !== undefined && secretAccessKey !== undefined) {
    const keys = { accessKeyId, secretAccessKey, sessionToken: variable(env, 'AWS_SESSION_TOKEN') }
    return [keys, 'AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY']
  }
  // As in botocore, only a role of the profile comes before the web identity.
  const hasIdentity = variable(env, 'AWS_WEB_IDENTITY_TOKEN_FILE') && variable(env, 'AWS_ROLE_ARN')
  if (hasIdentity && profile['role_arn'] === undefined) {
    return ['web identity', 'AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE']
  }
  if (Object.keys(profile).some((key) => PROFILE_SOURCE.test(key))) {
    return ['profile', `the AWS profile "${decodeURIComponent(name)}"`]
  }
  return variable(env, 'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI', 'AWS_CONTAINER_CREDENTIALS_FULL_URI')
    ? ['container', 'the IAM role of the container'] : ['instance', 'the IAM role of the instance']
}

function endpointOf(env: Env, profile: Profile): Endpoint {
  const region = variable(env, 'AWS_REGION', 'AWS_DEFAULT_REGION') ?? profile['region'] ?? 'us-east-1'
  if (!isRegion(region)) {
    throw new RankzeroError('CONFIG', `${JSON.stringify(region)} is not a valid S3 region`,
      'set AWS_REGION to a name such as eu-central-1')
  }
  const written = variable(env, 'AWS_ENDPOINT_URL_S3', 'AWS_ENDPOINT_URL')
    ?? profile['s3.endpoint_url'] ?? profile['endpoint_url']
  if (written !== undefined && !(/^https?:\/\/[^@?#]+$/i.test(written) && URL.canParse(written))) {
    const shown = JSON.stringify(written.replace(/^(\w+:\/\/)?.*@/s, '$1(credentials)@'))
    throw new RankzeroError('CONFIG', `${shown} is not a valid S3 endpoint`,
      'write AWS_ENDPOINT_URL, or endpoint_url in the AWS profile, as https://HOST:PORT')
  }
  const style = profile['s3.addressing_style'] ?? 'auto'
  const url = written === undefined ? null : new URL(written).href.replace(/\/+$/, '')
  return { region, url, isVirtual: style === 'auto' ? null : style === 'virtual' }
}
