import { ask } from '../../base/subprocess.ts'
import { isAnswer, remedyOf } from '../../http/core-answer.ts'
import { proxyOf } from '../../http/way.ts'
import { WANDB_CHECK_MS } from './limits.ts'
import type { BackendCheck, BackendPlace, Finding } from '../port.ts'
import { said as saidText } from '../core-outcome.ts'
import { givenProject, givenTags, projectOf } from './core-facts.ts'
import { renamingText } from './core-names.ts'
import { loginOf, programOf, reach, SERVER, unsupportedText, whyOffline, type WandbAccess } from './login.ts'

/** What delivery needs. Live delivery works without the wandb command. */
export async function checkWandb(
  place: BackendPlace, project: string, access: WandbAccess,
): Promise<BackendCheck> {
  const findings: Finding[] = []
  const found = (level: Finding['level'], what: string, remedy: string): void => {
    findings.push({ level, what: `wandb: ${what}`, remedy })
  }
  const byHand = 'or upload the run directory from another machine (rankzero status shows the command)'
  const program = programOf({})
  const said = program === null ? null : await ask([program, '--version'], WANDB_CHECK_MS)
  const version = said === null ? null : /\d+\.\d+\S*/.exec(said.stdout)?.[0] ?? null
  const upload = place['upload'] ?? 'end'
  if (program === null && upload === 'end') {
    found('warning',
      "the wandb command is not on PATH; it may still be installed in the job's Python environment",
      `pip install wandb, ${byHand}`)
  } else if (program !== null && version === null) {
    found(upload === 'end' ? 'error' : 'warning',
      `${program} --version printed no version: ${said?.stderr.trim().split('\n').at(-1) ?? ''}`,
      'pip install --upgrade wandb')
  }
  const offline = whyOffline(process.env)
  if (offline !== '') found('info', `runs are not uploaded, because ${offline}`, 'run wandb sync later')
  const server = access.server ?? SERVER
  const [ofLogin, proxy] = await proxyOf(server, () => checkLogin(access))
  for (const { level, what, remedy } of ofLogin) found(level, what, remedy)
  const renaming = renamingText(givenProject(project, place), givenTags(place))
  if (renaming !== '') found('warning', renaming, 'choose names that W&B accepts')
  const unsupported = upload === 'live' ? unsupportedText(process.env) : ''
  if (unsupported !== '') found('warning', unsupported, 'set RANKZERO_WANDB_UPLOAD=end, or unset them')
  const facts = {
    server, proxy: proxy ?? 'none', entity: place['entity'] || null, project: projectOf(project, place),
    upload, program, version,
  }
  return { name: 'wandb', facts, findings }
}

/** Whether there is a login, and the server accepts it. Nothing is sent in offline mode or without one. */
export async function checkLogin(access: WandbAccess): Promise<Finding[]> {
  if (whyOffline(process.env) !== '') return []
  const error = (what: string, remedy: string): Finding[] => [{ level: 'error', what, remedy }]
  const login = loginOf(access, process.env)
  if (!('key' in login)) return error(login.what, login.remedy)
  const server = access.server ?? SERVER
  const got = await reach(access, login.key)
  if (!isAnswer(got)) {
    return error(`cannot reach ${server}: ${got.message}`,
      remedyOf(got, 'WANDB_BASE_URL') || 'check WANDB_BASE_URL, and HTTPS_PROXY if you use a proxy')
  }
  const { status, body, text } = got
  const data = body?.['data'] as { viewer?: unknown } | null | undefined
  if (status === 401 || status === 403 || data?.viewer === null) {
    return login.key === '' ? [] : error(`${server} rejected the API key: HTTP ${status}${saidText(text)}`,
      'correct WANDB_API_KEY, or run wandb login --relogin')
  }
  // A busy server says nothing about the configuration.
  if (data !== undefined || body?.['errors'] !== undefined || status === 429 || status >= 500) return []
  return error(`${server} does not respond like a W&B server: HTTP ${status}${saidText(text)}`,
    'check WANDB_BASE_URL')
}
