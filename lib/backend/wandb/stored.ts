/** What `wandb login`, `wandb init` and `wandb offline` have stored, read as the wandb package reads it. */
import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { readPlain } from '../../base/files.ts'
import { optionOf, parseIni } from '../../config/core-configparser.ts'
import { CONFIG_BYTES_MAX } from '../../config/limits.ts'
import { decodeText } from '../../record/decode.ts'
import { passwordIn } from './core-netrc.ts'

type Env = NodeJS.ProcessEnv

const homeOf = (env: Env): string => env['HOME'] || homedir()

/** Relative to the job's working directory, which is not that of the aggregator. */
export const pathIn = (env: Env, path: string): string =>
  resolve(
    env['RANKZERO_WORKDIR'] || '.',
    path.replace(/^~(?=\/|$)/, () => homeOf(env)),
  )

/** A file that cannot be read counts as empty, as in wandb. */
function textOf(path: string): string {
  try {
    return decodeText(readPlain(path, CONFIG_BYTES_MAX))
  } catch {
    return ''
  }
}

/** From the settings file of the working directory, or else that of the user; '' if neither has it. */
export function storedSetting(name: string, env: Env): string {
  const root = pathIn(env, env['WANDB_DIR'] || '.')
  const folders = [
    join(root, existsSync(join(root, '.wandb')) ? '.wandb' : 'wandb'),
    pathIn(env, env['WANDB_CONFIG_DIR'] || '~/.config/wandb'),
  ]
  const values = folders.map((folder) =>
    optionOf(parseIni(textOf(join(folder, 'settings'))), 'default', name),
  )
  return values.find(Boolean) ?? ''
}

/** From its variable, which for `x_name` can also be `WANDB__NAME`, or else from a settings file. */
export function settingIn(name: string, env: Env): string {
  const variables = [name, name.replace(/^x_/, '_')].map((one) => env[`WANDB_${one.toUpperCase()}`])
  return variables.find(Boolean) ?? storedSetting(name, env)
}

/** The password for `machine`, which includes the port if the server's URL has one; '' if there is none. */
export function netrcKey(machine: string, env: Env): string {
  const usual = ['.netrc', '_netrc'].map((name) => join(homeOf(env), name))
  const path = env['NETRC'] ? pathIn(env, env['NETRC']) : usual.find((one) => existsSync(one))
  return path === undefined ? '' : passwordIn(textOf(path), machine)
}
