/**
 * Gets credentials from the AWS SDK's provider chain. The SDK reads its own variables from `process.env`.
 *
 * Calls to STS and SSO go through our HTTP client, with its proxy, CAs and timeouts. The container and
 * instance endpoints are local to the machine, so the SDK calls them directly.
 */
import { callbackify } from 'node:util'
import { Mutex } from 'async-mutex'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { ask } from '../base/subprocess.ts'
import { KEY_COMMAND_MS } from '../config/limits.ts'
import { isAnswer, remedyOf } from '../http/core-answer.ts'
import type { HttpClient, HttpRequest } from '../http/index.ts'
import { oneLine } from './core-error.ts'
import type { Access, Credentials } from './environment.ts'

/** Returns the client for a server, given without a path. */
export type ClientOf = (server: string) => HttpClient

interface SdkRequest {
  method: HttpRequest['method']
  protocol: string
  hostname: string
  port?: number
  path: string
  query?: Record<string, string>
  headers: Record<string, string>
  body?: string | Uint8Array
}

const NO_VERSION_WARNING = 'AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'
const TIMED_OUT = `timed out after ${KEY_COMMAND_MS / 1000} s`
const ignore = (): void => {}
const SILENT = { debug: ignore, info: ignore, warn: ignore, error: ignore }
const sdkState = new Mutex()

const REMEDIES: Record<string, string> = {
  profile: 'check the profile with aws sts get-caller-identity; for SSO, run aws sso login',
  'web identity': 'check the token file and the trust policy of the role',
  container: 'check the task role or Pod Identity association, and the AWS_CONTAINER_* variables',
}

/** Asks anew on each call. @throws RankzeroError CONFIG, which repeats no secret. */
export async function fromProviderChain(access: Access, clientOf: ClientOf): Promise<Credentials> {
  const { files, endpoint, credentials: kind, source } = access
  const requestHandler = new RequestHandler(clientOf)
  const clientConfig = { requestHandler, profile: files.profile }
  // A profile with a web identity gets only the second of these.
  const parentClientConfig = { ...clientConfig, region: endpoint.region }
  // The SDK's chain would take the keys of a profile first.
  const hidden = kind === 'web identity' && { configFilepath: '/dev/null', filepath: '/dev/null' }
  const options = { ...files, ...hidden, logger: SILENT, clientConfig, parentClientConfig }
  // When a profile fails, the whole chain would go on to the role of the node, which is another identity.
  const provider =
    kind === 'profile'
      ? (await import('@aws-sdk/credential-provider-ini')).fromIni(options)
      : (await import('@aws-sdk/credential-provider-node')).defaultProvider(options)
  try {
    return await withSdkSettings(() => (kind === 'profile' ? inTime(provider(), requestHandler) : provider()))
  } catch (error) {
    // With several copies of @smithy/core, the SDK misses our hook, and repeats the command and its stderr.
    const message = messageOf(error)
    const why = message.includes('Command failed:') ? 'its credential_process failed' : oneLine(message)
    if (kind !== 'instance') {
      const remedy = requestHandler.remedy || REMEDIES[kind as string]!
      throw new RankzeroError('CONFIG', `cannot get S3 credentials from ${source}: ${why}`, remedy)
    }
    throw new RankzeroError(
      'CONFIG',
      `no S3 credentials found in the environment, the AWS profile "${files.profile}" or instance metadata`,
      'set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, or give the job an IAM role',
    )
  }
}

/** These settings are global, and the user's program may have the SDK too, so they are put back. */
function withSdkSettings<T>(work: () => Promise<T>): Promise<T> {
  return sdkState.runExclusive(async () => {
    const hooks = (await import('@smithy/core/config')).externalDataInterceptor.getTokenRecord()
    const before = process.env[NO_VERSION_WARNING]
    process.env[NO_VERSION_WARNING] = 'true'
    hooks['exec'] = callbackify(runCredentialProcess)
    try {
      return await work()
    } finally {
      delete hooks['exec']
      if (before === undefined) delete process.env[NO_VERSION_WARNING]
      else process.env[NO_VERSION_WARNING] = before
    }
  })
}

/** Keeps the timeout if the SDK misses our hook. Before its first request, only that process can hang. */
function inTime<T>(credentials: Promise<T>, handler: RequestHandler): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      if (!handler.hasBegun) reject(new Error(`its credential_process ${TIMED_OUT}`))
    }, KEY_COMMAND_MS)
    void credentials.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}

/** The SDK's own `exec` has no timeout, and its errors repeat the command line and stderr. */
async function runCredentialProcess(command: string): Promise<{ stdout: string }> {
  const answer = await ask(['sh', '-c', command], KEY_COMMAND_MS)
  if (answer?.status === 0) return answer
  const why = answer ? `exited with status ${answer.status}` : TIMED_OUT
  throw new Error(`its credential_process ${why}`)
}

class RequestHandler {
  /** For the last call, if it got no answer. */
  remedy = ''
  hasBegun = false
  readonly #clientOf: ClientOf

  constructor(clientOf: ClientOf) {
    this.#clientOf = clientOf
  }

  async handle({
    method,
    protocol,
    hostname,
    port,
    path,
    query,
    headers,
    body,
  }: SdkRequest): Promise<object> {
    this.hasBegun = true
    const client = this.#clientOf(`${protocol}//${hostname}${port ? `:${port}` : ''}`)
    const search = new URLSearchParams(query).toString()
    const got = await client.call({ method, path: search ? `${path}?${search}` : path, headers, body })
    this.remedy = isAnswer(got) ? '' : remedyOf(got, 'AWS_REGION') || `check the connection to ${hostname}`
    if (!isAnswer(got)) throw Object.assign(new Error(`${client.server}: ${got.message}`), { code: got.code })
    return { response: { statusCode: got.status, headers: got.headers, body: got.bytes } }
  }
}
