/** Each source of S3 credentials, through the real AWS SDK and against a loopback stand-in. */
import { createHash } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { HttpClient, type Connect } from '../../lib/http/index.ts'
import { accessOf } from '../../lib/s3/environment.ts'
import { openBucket } from '../../lib/s3/index.ts'
import { startProxy, startTls } from '../comet/proxy.ts'
import { scratch } from '../journal/helpers.ts'
import { AwsStandIn, HOUR } from './aws-stand-in.ts'

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'hidden' }
const ROLE = 'arn:aws:iam::123456789012:role/trainer'
const WEB_IDENTITY = { AWS_ROLE_ARN: ROLE, AWS_WEB_IDENTITY_TOKEN_FILE: '$HOME/token' }
const POD_IDENTITY = {
  AWS_CONTAINER_CREDENTIALS_FULL_URI: '$URL/container',
  AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: '$HOME/token',
}
const CONFIG = `[default]
region = us-west-2
[profile lab]
s3 =
  addressing_style = virtual
services = own
# region = old
ca_bundle: /etc/lab.pem
[services own]
s3 =
  endpoint_url = http://127.0.0.1:9000/
[profile role]
role_arn = ${ROLE}
source_profile = keys
[profile web]
role_arn = ${ROLE}
web_identity_token_file = $HOME/token
[profile sso]
sso_session = company
sso_account_id = 123456789012
sso_role_name = trainer
[sso-session company]
sso_region = eu-west-1
sso_start_url = $URL/start
[profile process]
credential_process = echo '{"Version": 1, "AccessKeyId": "of-process", "SecretAccessKey": "b"}'
[profile failing]
credential_process = echo hidden >&2; exit 3`
const CREDENTIALS = '[keys]\nAWS_ACCESS_KEY_ID=of-file\naws_secret_access_key = a#b='
const SSO_CACHE = `.aws/sso/cache/${createHash('sha1').update('company').digest('hex')}.json`

const loopbackOnly: Connect = (options) => {
  expect(new URL(options.server).hostname).toMatch(/^(127\.0\.0\.1|localhost)$/)
  return new HttpClient(options)
}

// The clock only moves forward, because the SDK refreshes one SSO token in 30 s per process.
beforeEach(() => advance(HOUR))
afterEach(() => {
  vi.unstubAllEnvs()
})

/** A machine on which every provider, the instance metadata service included, is the stand-in. */
async function machine(env: Record<string, string> = {}, encoding?: BufferEncoding) {
  const [aws, home] = [await new AwsStandIn().start(), scratch()]
  const filled = (text: string): string => text.replaceAll('$HOME', home).replaceAll('$URL', aws.url)
  const write = (name: string, text: string, as?: BufferEncoding): void => {
    mkdirSync(dirname(join(home, name)), { recursive: true })
    writeFileSync(join(home, name), as ? `\ufeff${filled(text).replaceAll('\n', '\r\n')}` : filled(text), as)
  }
  write('.aws/config', CONFIG, encoding)
  write('.aws/credentials', CREDENTIALS, encoding)
  write('token', 'first')
  const client = { clientId: 'id', clientSecret: 'hidden', refreshToken: 'hidden' }
  write(SSO_CACHE, JSON.stringify({ ...client, accessToken: 'old', expiresAt: new Date(1).toISOString() }))
  const all = {
    HOME: home,
    AWS_CONFIG_FILE: '',
    AWS_SHARED_CREDENTIALS_FILE: '',
    AWS_ENDPOINT_URL: '$URL',
    no_proxy: '*',
    AWS_EC2_METADATA_SERVICE_ENDPOINT: '$URL',
    AWS_EC2_METADATA_DISABLED: 'false',
    ...env,
  }
  for (const [name, value] of Object.entries(all)) vi.stubEnv(name, filled(value))
  const bucket = openBucket('bucket', process.env, { connect: loopbackOnly })
  onTestFinished(() => bucket.close())
  const signer = async (): Promise<string | undefined> => {
    await Promise.all([bucket.put('a', ''), bucket.put('b', '')])
    return aws.signers.at(-1)
  }
  return { aws, home, write, signer }
}

function advance(ms: number): void {
  vi.setSystemTime(Date.now() + ms)
}

test.each([
  ['web identity', WEB_IDENTITY, 'AssumeRoleWithWebIdentity first'],
  ['web identity in a profile', { AWS_PROFILE: 'web' }, 'AssumeRoleWithWebIdentity first'],
  ['an assumed role', { AWS_DEFAULT_PROFILE: 'role' }, 'AssumeRole of-file'],
  ['SSO', { AWS_PROFILE: 'sso' }, 'federation renewed'],
  ['Pod Identity', POD_IDENTITY, 'container first'],
  ['the instance role', {}, 'latest session'],
])('%s gives credentials, which are renewed before they expire', async (_, env, asked) => {
  const warn = vi.spyOn(process, 'emitWarning')
  const { aws, write, signer } = await machine(env)
  expect(await signer()).toBe('key-1')
  advance(0.4 * HOUR)
  expect(await signer()).toBe('key-1')
  write('token', 'rotated')
  advance(0.4 * HOUR)
  expect(await signer()).toBe('key-2')
  expect(aws.asked).toEqual([asked, asked.replace('first', 'rotated')])
  // The worker is shared, so Node may warn about what another file has left behind.
  expect(warn.mock.calls.join()).not.toMatch(/AWS|SDK/i)
  expect(Object.keys(process.env).join()).not.toContain('AWS_SDK_JS')
})

test('credentials outlast a failing provider until they expire, and refused ones are replaced', async () => {
  const { aws, signer } = await machine(WEB_IDENTITY)
  aws.revoked.add('key-1')
  expect(await signer()).toBe('key-2')
  aws.isDenying = true
  advance(0.9 * HOUR)
  expect(await signer()).toBe('key-2')
  advance(0.2 * HOUR)
  await expect(signer()).rejects.toThrow(/AWS_WEB_IDENTITY_TOKEN_FILE: Not trusted/)
  aws.isDenying = false
  expect(await signer()).toBe('key-5')
})

test.each([
  [{ AWS_PROFILE: 'process' }, 'of-process'],
  [{ AWS_PROFILE: 'role', ...KEYS }, 'id'],
])('%o signs as %s without asking a provider', async (env, key) => {
  const { aws, signer } = await machine(env)
  expect([await signer(), aws.asked]).toEqual([key, []])
})

test.each(['utf8', 'utf16le'] as const)('%s files are read, and again when they change', async (encoding) => {
  const { home, write, signer } = await machine({ AWS_PROFILE: 'keys' }, encoding)
  expect(await accessOf({ HOME: home })).toMatchObject({ endpoint: { region: 'us-west-2', url: null } })
  const env = { HOME: home, AWS_PROFILE: 'lab' }
  expect(await accessOf(env)).toMatchObject({
    endpoint: { region: 'us-east-1', url: 'http://127.0.0.1:9000', isVirtual: true },
    caBundle: '/etc/lab.pem',
  })
  expect(await accessOf({ ...env, AWS_ENDPOINT_URL: 'http://127.0.0.1:1' })).toMatchObject({
    endpoint: { url: 'http://127.0.0.1:1' },
  })
  expect(await signer()).toBe('of-file')
  write('.aws/credentials', '[keys]\naws_access_key_id=new\naws_secret_access_key=b')
  advance(0.1 * HOUR)
  expect(await signer()).toBe('new')
})

test.each(['[admin]# not for jobs', '[admin] not for jobs', '[admin];'])(
  'the keys below %s do not replace those of the previous profile',
  async (header) => {
    const { write, signer } = await machine({ AWS_PROFILE: 'keys' })
    write('.aws/credentials', `${CREDENTIALS}\n${header}\naws_access_key_id=other\naws_secret_access_key=c`)
    expect(await signer()).toBe('of-file')
  },
)

test('a file that the AWS CLI refuses is refused with its line', async () => {
  const { write, signer } = await machine({ AWS_PROFILE: 'keys' })
  write('.aws/credentials', `${CREDENTIALS}\n[admin\naws_access_key_id=other\naws_secret_access_key=c`)
  await expect(signer()).rejects.toThrow(/credentials cannot be read: line 4 is neither/)
})

test.each([
  [{ AWS_EC2_METADATA_DISABLED: 'true' }, 'no S3 credentials'],
  [{ ...KEYS, AWS_PROFILE: 'absent' }, 'profile "absent"'],
  [{ AWS_PROFILE: 'failing' }, 'credential_process exited with status 3'],
  [{ ...WEB_IDENTITY, AWS_WEB_IDENTITY_TOKEN_FILE: '$HOME/absent' }, 'no such file'],
  [{ ...KEYS, AWS_REGION: 'a/b' }, 'S3 region'],
  [{ ...KEYS, AWS_ENDPOINT_URL: 'http://me:hidden@127.0.0.1' }, 'S3 endpoint'],
  [{ ...KEYS, AWS_SESSION_TOKEN: 'hidden\nhidden' }, 'line break'],
])('%o is refused without showing a secret or taking the role of the node', async (env, text) => {
  const { aws, signer } = await machine(env)
  const message = await signer().catch((error: Error) => error.message)
  expect(message).toContain(text)
  expect(message).not.toContain('hidden')
  expect(aws.asked).toEqual([])
})

test('STS and SSO are called through the proxy, and with the CA bundle', async () => {
  const front = await new AwsStandIn().start()
  const [tls, proxy] = [await startTls(front.url, scratch()), await startProxy('me:pass')]
  onTestFinished(() => {
    for (const middle of [tls, proxy]) middle.close()
  })
  const url = `https://localhost:${tls.port}`
  const network = {
    AWS_ENDPOINT_URL: url,
    AWS_ENDPOINT_URL_S3: '$URL',
    no_proxy: '127.0.0.1',
    https_proxy: `http://me:pass@127.0.0.1:${proxy.port}`,
  }
  await expect((await machine({ ...network, AWS_PROFILE: 'web' })).signer()).rejects.toMatchObject({
    remedy: expect.stringContaining('is not trusted'),
  })
  for (const AWS_PROFILE of ['web', 'role', 'sso']) {
    const tunnels = proxy.asked.length
    const { signer } = await machine({ ...network, AWS_PROFILE, AWS_CA_BUNDLE: tls.ca })
    expect(await signer()).toBe(`key-${front.asked.length}`)
    expect(proxy.asked.length).toBeGreaterThan(tunnels)
  }
  expect(front.asked).toHaveLength(3)
})

test('a web identity comes before the keys of a profile, as in botocore', async () => {
  const { signer } = await machine({ ...WEB_IDENTITY, AWS_PROFILE: 'keys' })
  expect(await signer()).toBe('key-1')
})

test.each(["'my lab'", '"my lab"'])('the profile %s is found, also as the source of a role', async (name) => {
  const { aws, write, signer } = await machine({ AWS_PROFILE: 'my lab' })
  write('.aws/config', `[profile ${name}]\nrole_arn = ${ROLE}\nsource_profile = größe 2`)
  write('.aws/credentials', CREDENTIALS.replace('keys', 'größe 2'))
  expect([await signer(), aws.asked]).toEqual(['key-1', ['AssumeRole of-file']])
})
