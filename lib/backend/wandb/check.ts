import { ask } from '../../base/subprocess.ts'
import { isAnswer, remedyOf } from '../../http/core-answer.ts'
import { proxyOf } from '../../http/way.ts'
import { WANDB_CHECK_MS } from './limits.ts'
import type { BackendCheck, BackendPlace, Finding } from '../port.ts'
import { projectOf } from './core-facts.ts'
import { isLoggedIn, programOf, reach, SERVER, type WandbAccess } from './login.ts'

/** What an upload at the end of a run needs; the key itself is only tried by W&B's program. */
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
  if (program === null) {
    found('warning',
      "the wandb command is not on PATH; it may still be installed in the job's Python environment",
      `pip install wandb, ${byHand}`)
  } else if (version === null) {
    found('error', `${program} --version printed no version: ${said?.stderr.trim().split('\n').at(-1) ?? ''}`,
      'pip install --upgrade wandb')
  }
  const { key } = access
  if ('why' in key) found('error', key.why, 'correct the setting')
  else if (!isLoggedIn(access)) {
    const remedy = `set WANDB_API_KEY or run wandb login, ${byHand}`
    found('warning', 'no API key is set, or WANDB_MODE is offline', remedy)
  }
  const server = access.server ?? SERVER
  const [got, proxy] = await proxyOf(server, () => reach(access))
  if (!isAnswer(got)) {
    found('error', `cannot reach ${server}: ${got.message}`,
      remedyOf(got, 'WANDB_BASE_URL') || 'check WANDB_BASE_URL, and HTTPS_PROXY if you use a proxy')
  }
  const facts = {
    server, proxy: proxy ?? 'none', entity: place['entity'] || null, project: projectOf(project, place),
    program, version,
  }
  return { name: 'wandb', facts, findings }
}
