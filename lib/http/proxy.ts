/**
 * Which proxy leads to a server.
 *
 * In: a server, the environment. Out: what undici sends its requests by. Invariants: the proxy is the one
 * that `requests` and curl would take; no message has the credentials of a proxy.
 */
import { BlockList, isIP, type Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import type { Agent, buildConnector, Dispatcher } from 'undici'
import { PROXY_ADDRESS } from './core-answer.ts'

type Env = Readonly<Record<string, string | undefined>>

export interface Proxy {
  /** For undici: with a scheme, and without credentials, but of a SOCKS proxy. */
  uri: string
  /** Header `Proxy-Authorization`. */
  token?: string
}

/** In either case, as everybody writes them; one that is set to nothing does not count. */
function variable(env: Env, ...names: string[]): { name: string; value: string } | null {
  for (const name of names.flatMap((each) => [each.toLowerCase(), each])) {
    const value = env[name]?.trim()
    if (value) return { name, value }
  }
  return null
}

/** Null: `server` is called directly. @throws for a variable that names no proxy. */
export function proxyFor(server: string | URL, env: Env): Proxy | null {
  const { protocol, hostname, port } = new URL(server)
  const found = variable(env, protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY', 'ALL_PROXY')
  const not = variable(env, 'NO_PROXY')?.value ?? ''
  if (found === null || isExempt(hostname, port || (protocol === 'https:' ? '443' : '80'), not)) return null
  const { name, value } = found
  const written = value.includes('://') ? value : `http://${value}`
  // Its host is resolved by the proxy either way.
  const text = written.replace(/^socks(5h)?:/i, 'socks5:')
  const url = URL.canParse(text) ? new URL(text) : null
  if (url === null || url.hostname === '' || !['http:', 'https:', 'socks5:'].includes(url.protocol)) {
    const shown = value.replace(/^(.*:\/\/)?.*@/, '$1(credentials)@')
    throw Object.assign(new Error(`${name} is '${shown}', which is not a valid proxy address: use `
      + 'http://HOST:PORT'), { code: PROXY_ADDRESS })
  }
  const { username, password } = url
  if (url.protocol === 'socks5:' || (username === '' && password === '')) return { uri: url.href }
  url.username = url.password = ''
  const credentials = Buffer.from(`${decoded(username)}:${decoded(password)}`).toString('base64')
  return { uri: url.href, token: `Basic ${credentials}` }
}

/** A per cent sign that begins no code stands for itself. */
const decoded = (text: string): string => {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

/**
 * Whether NO_PROXY names this host: `*`, a name with all below it, an address, a network (`10.0.0.0/8`), each
 * with or without a port.
 */
function isExempt(hostname: string, port: string, list: string): boolean {
  const host = hostname.replace(/^\[|\]$/g, '').replace(/\.$/, '').toLowerCase()
  return list.split(/[,\s]+/).filter((entry) => entry !== '').some((entry) => {
    if (entry === '*') return true
    const [, bare = entry, own] = isIP(entry) === 6 ? [] : /^(.*?)(?::(\d+))?$/.exec(entry) ?? []
    if (own !== undefined && own !== port) return false
    const name = bare.replace(/^\[|\]$/g, '').replace(/^\*?\./, '').replace(/\.$/, '').toLowerCase()
    if (isIP(host) !== 0) return isWithin(host, name)
    return host === name || host.endsWith(`.${name}`)
  })
}

const familyOf = (address: string): 'ipv4' | 'ipv6' => isIP(address) === 6 ? 'ipv6' : 'ipv4'

function isWithin(address: string, network: string): boolean {
  const [base = '', bits] = network.replace(/\](?=\/)/, '').split('/')
  if (isIP(base) === 0) return false
  const family = familyOf(base)
  const most = family === 'ipv4' ? 32 : 128
  const prefix = bits === undefined ? most : /^\d+$/.test(bits) ? Number(bits) : NaN
  if (!(prefix <= most)) return false
  const list = new BlockList()
  list.addSubnet(base, prefix, family)
  return list.check(address, familyOf(address))
}

/** `watch` gets each TCP connection, also the one below TLS, which alone can be reset. */
function watched(connect: buildConnector.connector, watch: (connection: Socket) => void): typeof connect {
  return (options, callback) => {
    const isTls = options.protocol === 'https:'
    const port = options.port || (isTls ? '443' : '80')
    connect({ ...options, port, protocol: 'http:' }, (...got) => {
      const [error, socket] = got
      if (error === null) watch(socket)
      if (error !== null || !isTls) callback(...got)
      else connect({ ...options, httpSocket: socket }, callback)
    })
  }
}

/**
 * What requests to `server` go out by; others get another one. Whoever makes it destroys it. `undici`: loaded
 * by who calls a server, not by every command. `tls`: of the connection to the server, not of that to a
 * proxy, which gets credentials. `watch`: what a proxy does with its own connections is beyond us.
 * `proxyTrust`: the CAs for an HTTPS proxy, if `tls` has a client certificate, which is not for the proxy.
 */
export function dispatcherFor(
  undici: typeof import('undici'), server: string | URL, env: Env, options: Agent.Options = {},
  tls: ConnectionOptions = {}, watch?: (connection: Socket) => void, proxyTrust = tls,
): Dispatcher {
  const proxy = proxyFor(server, env)
  // Stalls are detected per connection, and HTTP/2 would put all requests on one.
  const http1 = { allowH2: false }
  if (proxy === null) {
    const connect = { ...options.connect, ...tls, ...http1 }
    const own = watch === undefined ? connect : watched(undici.buildConnector(connect), watch)
    return new undici.Agent({ ...options, ...http1, connect: own })
  }
  const { secureContext } = proxyTrust
  const proxyTls = secureContext === undefined ? {} : { proxyTls: { secureContext } }
  return new undici.ProxyAgent({ ...options, ...http1, ...proxy, requestTls: tls, ...proxyTls })
}
