import { createHash, generateKeyPairSync, sign } from 'node:crypto'
import { describe, expect, it } from 'vitest'
import { readDocument } from '../../lib/config/document.ts'
import { invalidValue } from '../../lib/config/find.ts'
import { checkSettings, resolveSettings } from '../../lib/config/index.ts'
import { whyNotTrusted } from '../../lib/config/trust.ts'

const body = Buffer.from('{"project":"p"}')
const changed = Buffer.from('{"project":"q"}')
const place = 'https://example.com/c.json'

describe('the central configuration', () => {
  it('is trusted only with the pinned digest', () => {
    const pins = { sha256: createHash('sha256').update(body).digest('hex'), publicKey: null }
    expect(whyNotTrusted(body, null, pins)).toBeNull()
    expect(whyNotTrusted(changed, null, pins)).toContain('configSha256')
  })

  it('is trusted only with a matching signature, raw or in base64', () => {
    const { publicKey, privateKey } = generateKeyPairSync('ed25519')
    const pins = {
      sha256: null,
      publicKey: publicKey.export({ format: 'der', type: 'spki' }).toString('base64'),
    }
    const raw = sign(null, body, privateKey)
    for (const signature of [raw, Buffer.from(`${raw.toString('base64')}\n`)]) {
      expect(whyNotTrusted(body, signature, pins)).toBeNull()
      expect(whyNotTrusted(changed, signature, pins)).toContain('does not match')
    }
  })

  it.each([
    { configSha256: 'a'.repeat(64) },
    { configUrl: 'https://example.com/other.json' },
    { configPublicKey: Buffer.alloc(32).toString('base64') },
  ])('cannot set its own source or pins: %j', (document) => {
    const { layer, problems } = readDocument(JSON.stringify(document), {
      from: 'url',
      place,
      base: null,
      exposed: null,
      mayRun: true,
    })
    expect(layer.values.size).toBe(0)
    expect(problems.map(({ message }) => message).join()).toContain('cannot refer to another configuration')
  })

  it('has configuration errors, not usage errors', () => {
    expect(invalidValue('exitTimeoutMs', { from: 'url', place }, 'soon', 'not a duration').code).toBe(
      'CONFIG',
    )
  })
})

it.each([{ env: 'KEY' }, { file: '/run/key' }, { command: ['pass'] }])(
  'accepts the key %j',
  (cometApiKey) => {
    const settings = { ...resolveSettings({ env: {}, cwd: '/' }).settings, cometApiKey }
    expect(checkSettings(settings)).toEqual(settings)
  },
)
