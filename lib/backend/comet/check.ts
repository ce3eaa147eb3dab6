import { monotonicMs } from '../../base/clock.ts'
import type { Key } from '../../config/keys.ts'
import { isAnswer, remedyOf, skewText, type Answer, type Failure } from '../../http/core-answer.ts'
import type { Connect } from '../../http/index.ts'
import { proxyOf } from '../../http/way.ts'
import { HTTP_SKEW_MS } from '../../http/limits.ts'
import { COMET_CHECK_MS } from './limits.ts'
import { Budget } from '../core-budget.ts'
import type { BackendCheck, Finding } from '../port.ts'
import { isDenied, messageOf, SERVER_VARIABLE } from './core-answer.ts'
import { projectOf } from './core-names.ts'
import { askProjects, askVersion, askWorkspaces, type Request } from './core-requests.ts'
import { apiKeyOf, Http, type HttpOptions } from './http.ts'

export interface CheckOptions {
  server: string
  key: Key
  /** Null: the default one of the key. */
  workspace: string | null
  project: string
  header: HttpOptions['header']
  connect: Connect
}

/** What the REST API of a server needs, as the vendor's own client has it. */
const VERSION_MIN = [1, 2, 78]

/** Asks the server what a run will need of it, and makes nothing there. */
export async function check(options: CheckOptions): Promise<BackendCheck> {
  const { server, key, workspace, project, header, connect } = options
  const all = { max: Infinity, windowMs: 1 }
  const rates = { calls: all, metric: all, parameter: all, output: all, other: all }
  const budget = new Budget(rates, Infinity, 0)
  const http = new Http({ server, apiKey: apiKeyOf(key), budget, header, connect })
  const one = new Check(http, options)
  try {
    const [isThere, proxy] = await proxyOf(server, () => one.server())
    const keyIs = 'why' in key ? 'missing' : !isThere ? 'not asked' : await one.key()
    const { skewMs } = http.client
    if (Math.abs(skewMs ?? 0) >= HTTP_SKEW_MS) {
      one.found('warning', skewText(skewMs!), 'synchronize the clocks with ntp or chrony')
    }
    const facts = {
      server, proxy: proxy ?? 'none', version: one.version, key: keyIs, workspace: one.workspace ?? workspace,
      project: projectOf(project), clockMs: skewMs, callsLeft: one.callsLeft,
    }
    return { name: 'comet', facts, findings: one.findings }
  } finally {
    http.close()
  }
}

class Check {
  readonly findings: Finding[] = []
  version: string | null = null
  /** The one that a run will be in. */
  workspace: string | null = null
  /** As far as the server says. */
  callsLeft: number | null = null
  private readonly http: Http
  private readonly options: CheckOptions
  private readonly late = AbortSignal.timeout(COMET_CHECK_MS)
  private readonly until = monotonicMs() + COMET_CHECK_MS

  constructor(http: Http, options: CheckOptions) {
    this.http = http
    this.options = options
    const { server, key } = options
    const { protocol, hostname } = new URL(server)
    if ('why' in key) {
      this.found('error', key.why,
        'set it where rankzero runs; `rankzero run` hides it from COMMAND, so run this check outside the job')
    } else if (protocol === 'http:' && !/^(localhost|127\.[\d.]+|\[::1\])$/.test(hostname)) {
      this.found('warning', `the API key is sent to ${server} unencrypted and can be intercepted`,
        'use https')
    }
  }

  found(level: Finding['level'], what: string, remedy: string): void {
    this.findings.push({ level, what: `comet: ${what}`, remedy })
  }

  /** Whether somebody is there who may be asked more. */
  async server(): Promise<boolean> {
    const { server } = this.options
    const got = await this.ask(askVersion)
    const remedy = 'check COMET_URL_OVERRIDE, and HTTPS_PROXY if you use a proxy'
    if (!isAnswer(got)) {
      const known = remedyOf(got, SERVER_VARIABLE)
      this.found('error', `cannot reach ${server}: ${got.message}`, known || remedy)
      return false
    }
    const version = got.body?.['version']
    if (got.status !== 200 || typeof version !== 'string') {
      const said = messageOf(got, 'isAlive/ver')
      this.found('error', `${server} does not respond like a Comet server: ${said}`, remedy)
      return false
    }
    this.version = version
    if (isOlder(version, VERSION_MIN)) {
      const least = VERSION_MIN.join('.')
      this.found('error', `the server has version ${version}, but ${least} or newer is required`,
        'ask its administrator to upgrade it')
    }
    return true
  }

  async key(): Promise<'valid' | 'refused' | 'not asked'> {
    const got = await this.ask(askWorkspaces)
    const names = isAnswer(got) && got.status === 200 ? got.body?.['workspaceNames'] : null
    if (Array.isArray(names)) {
      await this.place(names.map(String))
      return 'valid'
    }
    if (isAnswer(got) && isDenied(got)) {
      this.found('error', `the server rejected the API key: ${messageOf(got, 'workspaces')}`,
        'copy the API key from your Comet account settings on this server')
      return 'refused'
    }
    this.unanswered(got, 'workspaces')
    return 'not asked'
  }

  /** Whether the run's project is there, or will be. */
  private async place(spaces: readonly string[]): Promise<void> {
    const { workspace, project } = this.options
    this.workspace = workspace ?? (spaces.length === 1 ? spaces[0]! : null)
    if (workspace !== null && !spaces.includes(workspace)) {
      this.found('error', `the API key has no access to workspace ${workspace}; available workspaces: `
        + `${spaces.join(', ') || 'none'}`,
        'choose one with --workspace or COMET_WORKSPACE')
    } else if (this.workspace !== null) {
      const got = await this.ask(askProjects(this.workspace))
      const found = isAnswer(got) && got.status === 200 ? got.body?.['projects'] : null
      if (!Array.isArray(found)) return this.unanswered(got, 'projects')
      const name = projectOf(project)
      const isThere = found.some((one: { projectName?: unknown } | null) => one?.projectName === name)
      if (!isThere) {
        this.found('info', `workspace ${this.workspace} has no project ${name} yet`,
          'the first run creates it; to use another project, set --project or COMET_PROJECT_NAME')
      }
    }
  }

  private unanswered(got: Answer | Failure, what: string): void {
    const said = isAnswer(got) ? messageOf(got, what) : `${what}: ${got.message}`
    const isBusy = isAnswer(got) && got.status === 429
    this.found('warning', isBusy ? `the rate limit of this API key is exhausted: ${said}` : said,
      isBusy ? 'wait, or lower RANKZERO_COMET_CALLS for the jobs that share the API key' : 'try again later')
  }

  private async ask(request: Request): Promise<Answer | Failure> {
    const got = await this.http.call(request, this.late, true)
    if ('waitMs' in got) throw new Error('an urgent request was unexpectedly delayed by the rate limit')
    if (!isAnswer(got)) {
      const isLate = monotonicMs() >= this.until
      return isLate ? { code: 'ETIMEDOUT', message: `no response within ${COMET_CHECK_MS / 1000} s` } : got
    }
    const left = Object.entries(got.headers).find(([name]) => /^(x-)?rate-?limit-remaining$/.test(name))?.[1]
    if (/^\d+$/.test(left ?? '')) this.callsLeft = Number(left)
    return got
  }
}

function isOlder(version: string, least: readonly number[]): boolean {
  const parts = version.split('.').map(Number)
  const differs = least.findIndex((part, at) => (parts[at] ?? 0) !== part)
  return differs >= 0 && (parts[differs] ?? 0) < least[differs]!
}
