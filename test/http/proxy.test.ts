/** Which proxy leads to a server, as the environment says; the same as curl and `requests` choose. */
import { describe, expect, it } from 'vitest'
import { proxyFor } from '../../lib/http/proxy.ts'

const [HTTP, HTTPS] = ['http://comet.example/clientlib/', 'https://comet.example/clientlib/']
const uriOf = (server: string, env: Record<string, string>): string | null =>
  proxyFor(server, env)?.uri.replace(/\/$/, '') ?? null

describe('the proxy of a server', () => {
  it.each([
    [{}, null, null],
    // Of http servers only.
    [{ HTTP_PROXY: 'http://p:1' }, 'http://p:1', null],
    [{ HTTPS_PROXY: 'http://p:1' }, null, 'http://p:1'],
    [{ HTTP_PROXY: 'http://p:1', HTTPS_PROXY: 'http://q:2' }, 'http://p:1', 'http://q:2'],
    [{ ALL_PROXY: 'http://p:1', HTTPS_PROXY: 'http://q:2' }, 'http://p:1', 'http://q:2'],
    [{ https_proxy: 'http://small:1', HTTPS_PROXY: 'http://large:1' }, null, 'http://small:1'],
    [{ https_proxy: '', HTTPS_PROXY: ' http://large:1 ' }, null, 'http://large:1'],
    // Without a scheme.
    [{ HTTPS_PROXY: 'proxy.corp:3128' }, null, 'http://proxy.corp:3128'],
    [{ HTTPS_PROXY: '10.1.2.3:3128' }, null, 'http://10.1.2.3:3128'],
    [{ HTTPS_PROXY: 'proxy.corp' }, null, 'http://proxy.corp'],
    [{ HTTPS_PROXY: '[fd00::1]:3128' }, null, 'http://[fd00::1]:3128'],
    [{ HTTPS_PROXY: 'https://p:1' }, null, 'https://p:1'],
    [{ ALL_PROXY: 'socks5h://p:1' }, 'socks5://p:1', 'socks5://p:1'],
  ] as [Record<string, string>, string | null, string | null][])('%j', (env, http, https) => {
    expect([uriOf(HTTP, env), uriOf(HTTPS, env)]).toEqual([http, https])
  })

  it.each([
    ['*', HTTP, true], ['comet.example', HTTPS, true], ['.example', HTTPS, true], ['*.example', HTTPS, true],
    ['other.example, COMET.EXAMPLE', HTTPS, true], ['a b comet.example', HTTPS, true],
    ['met.example', HTTPS, false], ['www.comet.example', HTTPS, false], ['', HTTPS, false],
    ['comet.example:443', HTTPS, true], ['comet.example:443', HTTP, false], ['example:8443', HTTPS, false],
    ['10.0.0.0/8', 'http://10.9.8.7:5000', true], ['10.0.0.0/8', 'http://11.9.8.7', false],
    ['192.168.1.0/24,10.9.8.7', 'http://10.9.8.7:5000', true], ['10.9.8.7/32', 'http://10.9.8.7', true],
    ['10.9.8.7:5000', 'http://10.9.8.7:5000', true], ['10.9.8.7:5001', 'http://10.9.8.7:5000', false],
    ['10.0.0.0/33', 'http://10.9.8.7', false], ['10.0.0.0/x', 'http://10.9.8.7', false],
    ['9.8.7', 'http://10.9.8.7', false], ['10.0.0.0/8', HTTP, false],
    ['fd00::/8', 'http://[fd12::1]:80', true], ['[fd00::]/8', 'http://[fd12::1]', true],
    ['::1', 'http://[::1]:5000', true], ['[::1]:5000', 'http://[::1]:5000', true],
    ['0:0:0:0:0:0:0:1', 'http://[::1]', true], ['fd00::/8', 'http://[::1]', false],
  ])('NO_PROXY=%s and %s: directly %s', (not, server, isDirect) => {
    expect(proxyFor(server, { ALL_PROXY: 'p:1', NO_PROXY: not }) === null).toBe(isDirect)
  })

  it('gets the credentials that stand in the variable, and nobody else does', () => {
    const tokenOf = (proxy: string): unknown => {
      const { uri, token } = proxyFor(HTTPS, { HTTPS_PROXY: proxy })!
      expect(uri).toBe('http://p:1/')
      return token === undefined ? null : Buffer.from(token.replace('Basic ', ''), 'base64').toString()
    }
    expect(['http://p:1', 'http://user:pass@p:1', 'http://token@p:1', 'token:@p:1', 'u%40corp:p%3A%25@p:1',
      'u:50%@p:1'].map(tokenOf)).toEqual([null, 'user:pass', 'token:', 'token:', 'u@corp:p:%', 'u:50%'])
    expect(proxyFor(HTTPS, { HTTPS_PROXY: 'socks5://u:p@p:1' })).toEqual({ uri: 'socks5://u:p@p:1' })
  })

  it.each(['proxy corp', 'http://', 'ftp://user:secret@p:1', 'user:secret@p:port', 'socks4://p:1'])(
    '%s is none, which is said without what is secret', (proxy) => {
      expect(() => proxyFor(HTTPS, { HTTPS_PROXY: proxy }))
        .toThrow(/^HTTPS_PROXY is '.*', which is not a valid proxy address: use http:\/\/HOST:PORT$/)
      expect(() => proxyFor(HTTPS, { HTTPS_PROXY: proxy })).not.toThrow(/secret/)
      expect(proxyFor(HTTP, { HTTPS_PROXY: proxy })).toBeNull()
    })
})
