/** The parts of the S3 client that make no call. test/trackers has the tests against a server. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { bucketUrl, parseS3Uri, requestPath } from '../../lib/s3/core-address.ts'
import { element, textOf } from '../../lib/s3/core-xml.ts'
import { accessOf, credentialsOf } from '../../lib/s3/environment.ts'
import { scratch } from '../journal/helpers.ts'

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'hidden' }
const CONFIG = `[default]
region = us-west-2
[profile lab]
s3 =
  addressing_style = virtual
services = own
# region = old
[services own]
s3 =
  endpoint_url = http://127.0.0.1:9000/
[profile process]
credential_process = echo '{"Version": 1, "AccessKeyId": "a", "SecretAccessKey": "b", "SessionToken": "c"}'
[profile failing]
credential_process = echo hidden; exit 3`

function home(encoding: BufferEncoding = 'utf8'): string {
  const dir = scratch()
  mkdirSync(join(dir, '.aws'))
  const files = { config: CONFIG, credentials: '[lab]\naws_access_key_id=lab\naws_secret_access_key = a#b=' }
  for (const [name, text] of Object.entries(files)) {
    writeFileSync(join(dir, '.aws', name), `\ufeff${text.replaceAll('\n', '\r\n')}`, encoding)
  }
  return dir
}

test.each(['utf8', 'utf16le'] as const)('a profile is read from %s files, and variables win', (encoding) => {
  const env = { HOME: home(encoding), AWS_PROFILE: 'lab' }
  expect(accessOf(env)).toMatchObject({
    credentials: { accessKeyId: 'lab', secretAccessKey: 'a#b=' },
    endpoint: { region: 'us-east-1', url: 'http://127.0.0.1:9000', isVirtual: true },
  })
  expect(accessOf({ ...env, ...KEYS, AWS_ENDPOINT_URL: 'http://127.0.0.1:1' }))
    .toMatchObject({ credentials: { accessKeyId: 'id' }, endpoint: { url: 'http://127.0.0.1:1' } })
})

test('a credential_process gives the keys', async () => {
  expect(await credentialsOf(accessOf({ HOME: home(), AWS_PROFILE: 'process' })))
    .toEqual({ accessKeyId: 'a', secretAccessKey: 'b', sessionToken: 'c' })
})

test.each([
  [{}, 'no S3 credentials'],
  [{ ...KEYS, AWS_PROFILE: 'absent' }, 'profile "absent"'],
  [{ AWS_PROFILE: 'failing' }, 'status 3'],
  [{ ...KEYS, AWS_REGION: 'a/b' }, 'S3 region'],
  [{ ...KEYS, AWS_ENDPOINT_URL: 'http://me:hidden@127.0.0.1' }, 'S3 endpoint'],
  [{ ...KEYS, AWS_SESSION_TOKEN: 'hidden\nhidden' }, 'line break'],
])('%o is refused without showing a secret', async (env, text) => {
  const read = async () => credentialsOf(accessOf({ HOME: home(), ...env }))
  const message = await read().catch((error: Error) => error.message)
  expect(message).toContain(text)
  expect(message).not.toContain('hidden')
})

test('addresses become URLs', () => {
  const aws = { region: 'eu-west-1', url: null, isVirtual: null }
  expect(bucketUrl('one', aws)).toBe('https://one.s3.eu-west-1.amazonaws.com')
  expect(bucketUrl('a.b', aws)).toBe('https://s3.eu-west-1.amazonaws.com/a.b')
  expect(requestPath(parseS3Uri('s3://one/a b/%?#(+').key, { x: '&' })).toBe('/a%20b/%25%3F%23%28%2B?x=%26')
  expect(() => requestPath('a/../b')).toThrow('".."')
  expect(() => parseS3Uri('s3://me:hidden@one/')).toThrow('"s3://(credentials)@one/"')
})

test('text stays text in XML', () => {
  expect(textOf(element('A', '</A>&amp;\r'), 'A')).toBe('</A>&amp;\r')
  expect(textOf('<A>&quot;&#x41;&amp;lt;</A>', 'A')).toBe('"A&lt;')
})
