/** The proxy that we choose is the one that `requests` chooses, which the vendor's SDK calls by. */
import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { proxyFor } from '../../lib/http/proxy.ts'
import { VENV_PYTHON } from '../python/kit.ts'

const SERVERS = [
  'http://comet.example', 'https://comet.example', 'https://comet.example:8443', 'http://10.9.8.7:5000',
  'https://10.9.8.7', 'http://[::1]:5000',
]
const PROXIES = [
  {}, { HTTP_PROXY: 'http://p:1' }, { HTTPS_PROXY: 'p.corp:1' },
  { http_proxy: 'p.corp:1', HTTPS_PROXY: 'http://t:@q:2' },
  { ALL_PROXY: 'http://p:1' }, { ALL_PROXY: 'http://p:1', https_proxy: 'http://q:2' },
]
const NOT = [
  '', '*', 'comet.example', '.example', 'example', 'comet.example:8443', '10.0.0.0/8', '10.9.8.7',
  '192.168.0.0/16, 10.9.0.0/16', 'localhost,comet.example', '11.0.0.0/8',
]

const ASK = `
import json, sys
from requests.utils import get_auth_from_url, get_environ_proxies, prepend_scheme_if_needed, select_proxy
from requests.adapters import HTTPAdapter
import os
out = []
for env, server in json.load(sys.stdin):
    for name in list(os.environ):
        if name.lower().endswith('_proxy'):
            del os.environ[name]
    os.environ.update(env)
    proxy = select_proxy(server, get_environ_proxies(server))
    if proxy is None:
        out.append(None)
        continue
    proxy = prepend_scheme_if_needed(proxy, 'http')
    headers = HTTPAdapter().proxy_headers(proxy)
    out.append([proxy.split('@')[-1].split('//')[-1], headers.get('Proxy-Authorization')])
print(json.dumps(out))
`

it('for every server, proxy and exemption', () => {
  const cases = SERVERS.flatMap((server) => PROXIES.flatMap((proxies) => NOT.map((not) =>
    [{ ...proxies, ...not === '' ? {} : { NO_PROXY: not } }, server] as const)))
  const answer = execFileSync(VENV_PYTHON, ['-c', ASK], { input: JSON.stringify(cases), encoding: 'utf8' })
  const ours = cases.map(([env, server]) => {
    const proxy = proxyFor(server, env)
    return proxy === null ? null : [new URL(proxy.uri).host, proxy.token ?? null]
  })
  expect(ours.map((one, i) => [...cases[i]!, one])).toEqual(
    (JSON.parse(answer) as unknown[]).map((one, i) => [...cases[i]!, one]))
})
