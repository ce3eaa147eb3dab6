import { messageOf, RankzeroError } from '../../base/errors.ts'
import { readUrl } from '../../config/values.ts'
import { ownerOf } from '../core-destination.ts'
import type { Driver, Tools } from '../driver.ts'
import { checkLogin, checkWandb } from './check.ts'
import { isValidEntity } from './core-names.ts'
import { OptOuts, optOutsOf } from './core-opt-outs.ts'
import { placeOf, wandbBackend } from './index.ts'
import { TOKEN_FILE, whyOffline, type WandbAccess } from './login.ts'
import { settingIn, storedSetting } from './stored.ts'

const wandbAccessOf = ({ keys, settings, connect }: Tools): WandbAccess =>
  ({ key: keys.wandbApiKey, server: serverOf(settings.wandbUrl), connect, recreates: settings.wandbRecreate })

/** `wandb login --host` stores the server in the settings file. */
function serverOf(given: string | null): string | null {
  const url = given ?? (storedSetting('base_url', process.env) || null)
  try {
    return url === null ? null : readUrl(url)
  } catch (error) {
    const [place, why] = given === null ? ['base_url in the wandb settings file', messageOf(error)]
      : ['WANDB_BASE_URL', 'it must begin with http:// or https://']
    throw new RankzeroError('CONFIG', `${place} is invalid: ${why}`, 'set WANDB_BASE_URL=https://HOST')
  }
}

const ownOptOuts = (): string[] => optOutsOf((name) => settingIn(name, process.env))

export const driver: Driver = {
  place({ run, dir, settings, startedAt }) {
    const { tags, rankSeries } = settings
    const wandbEntity = settings.wandbEntity ?? storedSetting('entity', process.env)
    const wandbProject = settings.wandbProject ?? storedSetting('project', process.env)
    if (!isValidEntity(wandbEntity)) {
      throw new RankzeroError('CONFIG', `the W&B entity '${wandbEntity}' contains one of / \\ # ? % :`,
        'set WANDB_ENTITY to the name of a user or team')
    }
    // Only the wandb package can exchange an identity token for access.
    const canBeLive = whyOffline(process.env) === '' && !process.env[TOKEN_FILE]
    const wandbUpload = canBeLive ? settings.wandbUpload : 'end'
    const chosen = { wandbEntity, wandbProject, wandbUpload, tags, rankSeries }
    const off = JSON.stringify(ownOptOuts())
    return { ...placeOf(run, settings.wandbDir ?? dir, chosen, startedAt), off }
  },
  owner: 'entity',
  open(place, tools, dir) {
    const owner = (): string => ownerOf(place, 'entity', tools.choices?.().wandbEntity)
    // The script names its entity after the backend has opened.
    const current = { ...place, get entity() { return owner() } }
    const off = [...JSON.parse(place['off'] ?? '[]') as string[], ...ownOptOuts()]
    const optOuts = new OptOuts(() => [...tools.choices?.().wandbOff ?? [], ...off])
    return { ...wandbBackend(current, dir, wandbAccessOf(tools), optOuts), owner, optOuts: { wandbOff: off } }
  },
  check: (place, project, tools) => checkWandb(place, project, wandbAccessOf(tools)),
  preflight: async (_place, _project, tools) =>
    ({ name: 'wandb', facts: {}, findings: await checkLogin(wandbAccessOf(tools)) }),
}
