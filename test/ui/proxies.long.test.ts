/** The dashboard behind real nginx and jupyter-server-proxy, and as a live frame in a notebook. */
import { existsSync, readFileSync } from 'node:fs'
import { createServer, type AddressInfo } from 'node:net'
import { join, resolve } from 'node:path'
import type { Browser, FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import { makeRun } from '../cli/manage-kit.ts'
import { envOf, PYTHON, script, VENV_PYTHON } from '../python/kit.ts'
import { Place, until } from '../scenario/harness.ts'
import { jupyterFolder } from '../setup/stamps.js'
import { openBrowser, serve, SIZE } from './browser.ts'

const GUIDE = readFileSync(resolve(import.meta.dirname, '../../docs/guide/team.md'), 'utf8')
/** Proxies differ in whether they escape the @. */
const HUB = '/user/ada@example.org/'
const place = new Place()
let browser: Browser
/** Logged in to Jupyter. */
let page: Page
let run: string
/** With `--base-path /rankzero`, with the base path of Jupyter's absolute proxy, and without one. */
let links: Record<'nginx' | 'absolute' | 'plain', URL>
let nginx: string
let jupyter: string

async function freePort(): Promise<number> {
  const server = createServer()
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done))
  const { port } = server.address() as AddressInfo
  await new Promise((done) => server.close(done))
  return port
}

async function startNginx(): Promise<string> {
  const port = await freePort()
  const documented = /```nginx\n([^`]*)```/.exec(GUIDE)![1]!.replace('6006', links.nginx.port)
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
    (one) => `${one}_temp_path ${one};`,
  )
  const config = `daemon off; master_process off; pid nginx.pid; events {}
    http { access_log off; ${temporary.join(' ')}
      server { listen 127.0.0.1:${port};
        ${documented}
        location /stripped { proxy_pass http://localhost:${links.plain.port}/; }
        location /also/stripped/ { proxy_pass http://localhost:${links.nginx.port}/; }
      }
    }`
  const path = script(place, config, 'nginx.conf')
  const started = place.start(['/usr/sbin/nginx', '-e', 'stderr', '-p', place.root, '-c', path])
  await until('nginx', 60_000, () => {
    expect(started.child.exitCode, started.stderr()).toBeNull()
    return existsSync(join(place.root, 'nginx.pid'))
  })
  return `http://127.0.0.1:${port}`
}

async function startJupyter(): Promise<string> {
  const options = [
    '--allow-root',
    '--no-browser',
    '--ip=127.0.0.1',
    `--port=${await freePort()}`,
    `--ServerApp.base_url=${HUB}`,
    '--IdentityProvider.token=secret',
    '--ServerApp.jpserver_extensions=jupyter_server_proxy=True',
  ]
  const started = place.start([VENV_PYTHON, '-m', 'jupyter_server', ...options], {
    PYTHONPATH: jupyterFolder(),
  })
  return until('Jupyter', 120_000, () => {
    expect(started.child.exitCode, started.stderr()).toBeNull()
    return /is running at:[^]*?(http:\/\/127\.0\.0\.1:\d+)/.exec(started.stderr())?.[1]
  })
}

beforeAll(async () => {
  const starting = Promise.all([startJupyter(), openBrowser()])
  run = (await makeRun(place, 'served')).run
  const linkOf = async (...options: string[]): Promise<URL> => (await serve(place, ...options)).link
  links = {
    nginx: await linkOf('--base-path', '/rankzero'),
    absolute: await linkOf('--base-path', `${HUB}proxy/absolute/{port}`),
    plain: await linkOf(),
  }
  nginx = await startNginx()
  ;[jupyter, browser] = await starting
  page = await browser.newPage({ viewport: SIZE })
  await page.goto(`${jupyter}${HUB}?token=secret`)
})
afterAll(async () => {
  await browser?.close()
  place.dispose()
})

const lastLoss = (within: Page | FrameLocator): Promise<string | null> =>
  within.locator('.chart h3 b').first().getAttribute('data-value')

it.each([
  ['nginx keeps the prefix', () => `${nginx}/rankzero`],
  ['nginx strips the prefix', () => `${nginx}/stripped`],
  ['nginx strips a prefix despite --base-path', () => `${nginx}/also/stripped`],
  ['jupyter-server-proxy strips the prefix', () => `${jupyter}${HUB}proxy/${links.plain.port}`],
  ['jupyter-server-proxy keeps the prefix', () => `${jupyter}${HUB}proxy/absolute/${links.absolute.port}`],
])('shows and edits a run when %s, with and without the trailing slash', async (name, address) => {
  for (const slash of ['/', '']) {
    await page.context().clearCookies({ name: /^rankzero/ })
    await page.goto(`${address()}${slash}${links.plain.search}#/run/${run}`)
    await expect.poll(() => lastLoss(page)).toBe('4')
    expect(page.url()).toBe(`${address()}/#/run/${run}`)
  }
  await page.getByRole('button', { name: /^Actions for/ }).click()
  await page.getByRole('button', { name: 'Rename…' }).click()
  await page.getByRole('dialog').getByRole('textbox').fill(name)
  await page.keyboard.press('Enter')
  await expect.poll(() => read(run, { dir: place.dir }).status.name).toBe(name)
})

const KERNEL = `
import json, os, sys, rankzero
run = rankzero.init()
run.log({"loss": 1}, step=0)
direct = rankzero.show(run)
os.environ["JUPYTERHUB_SERVICE_PREFIX"] = "${HUB}"
print(json.dumps([direct.url, direct._repr_html_(), rankzero.show(run)._repr_html_()]), flush=True)
sys.stdin.readline()
run.log({"loss": 2}, step=1)
sys.stdin.readline()
`

it('shows a live notebook frame, directly and through Jupyter, until the kernel dies', async () => {
  const kernel = place.start([PYTHON, script(place, KERNEL)], envOf(place), place.root, 'pipe')
  const printed = await until('the cells', 60_000, () => {
    expect(kernel.child.exitCode, kernel.stderr()).toBeNull()
    return kernel.stdout().endsWith('\n') && kernel.stdout()
  })
  const [url = '', ...cells] = JSON.parse(printed) as string[]
  await page.goto(jupyter + HUB)
  // 127.0.0.1 and localhost are different sites, so the first frame is a third party.
  await page.setContent(cells.join('').replaceAll('height:720px', 'height:440px'))
  const frames = [0, 1].map((at) => page.locator('iframe').nth(at).contentFrame())
  const losses = (): Promise<unknown> => Promise.all(frames.map(lastLoss))
  await expect.poll(losses).toEqual(['1', '1'])
  kernel.child.stdin!.write('\n')
  await expect.poll(losses).toEqual(['2', '2'])

  const { search, origin } = new URL(url)
  expect(await (await fetch(`${origin}/api/access${search}`)).json()).toEqual({ write: 'read-only' })
  expect((await fetch(new URL(`api/run-changes${search}`, links.plain))).status).toBe(403)
  const policy = (await fetch(links.plain.origin)).headers.get('content-security-policy')
  expect(policy).toContain("frame-ancestors 'self'")
  const servers = (): number[] => place.processes().filter((pid) => commandOf(pid).includes('--notebook'))
  expect(servers()).toHaveLength(1)
  kernel.child.kill('SIGKILL')
  await until('the end of its server', 60_000, () => servers().length === 0)
})

function commandOf(pid: number): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8')
  } catch {
    return ''
  }
}
