/** `~/.aws/config` and `~/.aws/credentials`. The AWS SDK parses them, and is loaded only if one exists. */
import { join } from 'node:path'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { readPlain } from '../base/files.ts'
import { parseIni } from '../config/core-configparser.ts'
import { CONFIG_BYTES_MAX } from '../config/limits.ts'
import { decodeText } from '../record/decode.ts'

export type Env = Readonly<Record<string, string | undefined>>
/** A value that is indented below `s3 =` has a name such as `s3.endpoint_url`. */
export type Profile = Readonly<Record<string, string | undefined>>

/** The options with which the SDK reads the same profile. */
export interface SharedFiles {
  profile: string
  configFilepath: string
  filepath: string
  ignoreCache: true
}

/** The first of these variables that is not empty. */
export const variable = (env: Env, ...names: string[]): string | undefined =>
  names.map((name) => env[name]?.trim()).find((value) => value)

/** The SDK takes only some characters in the name of a profile, and no space. */
const sdkName = (name: string): string =>
  Buffer.from(name)
    .toString('latin1')
    .replaceAll(/[^\w@+.:/-]/g, (one) => `%${one.charCodeAt(0).toString(16).padStart(2, '0')}`)

/** The AWS CLI quotes a name as a shell does, but only in the config file. */
function sdkHeader(header: string, isConfig: boolean): string {
  const [, kind, written = ''] = /^(profile|sso-session|services)\s+(.*\S)\s*$/.exec(header) ?? []
  if (kind === undefined || !isConfig) return isConfig ? header : sdkName(header)
  const name = written.replaceAll(/'([^']*)'|"([^"]*)"/g, '$1$2')
  if (kind === 'profile') return `profile ${sdkName(name)}`
  // The name of a session finds its cached token, so it is kept, in the form that the SDK gives it itself.
  return `${kind}${name === sdkName(name) ? ' ' : '.'}${name}`
}

export const sharedFilesOf = (env: Env): SharedFiles => ({
  profile: sdkName(variable(env, 'AWS_PROFILE', 'AWS_DEFAULT_PROFILE') ?? 'default'),
  configFilepath: pathOf(env, 'AWS_CONFIG_FILE', 'config'),
  filepath: pathOf(env, 'AWS_SHARED_CREDENTIALS_FILE', 'credentials'),
  ignoreCache: true,
})

function pathOf(env: Env, name: string, usual: string): string {
  const home = variable(env, 'HOME')
  const written = variable(env, name) ?? `~/.aws/${usual}`
  if (!written.startsWith('~/')) return written
  return home === undefined ? '/dev/null' : join(home, written.slice(2))
}

/** @throws RankzeroError CONFIG if a file cannot be read, or the named profile does not exist. */
export async function readProfile(files: SharedFiles): Promise<Profile> {
  const saved = new Map([
    [files.configFilepath, readShared(files.configFilepath, 'AWS_CONFIG_FILE')],
    [files.filepath, readShared(files.filepath, 'AWS_SHARED_CREDENTIALS_FILE')],
  ])
  const sections = [...saved.values()].some((bytes) => bytes.length > 0) ? await parse(files, saved) : {}
  const profile = Object.hasOwn(sections, files.profile) ? sections[files.profile] : undefined
  // Without its profile, a call meant for a private server would go to AWS.
  if (profile === undefined && files.profile !== 'default') {
    throw new RankzeroError(
      'CONFIG',
      `the AWS profile "${decodeURIComponent(files.profile)}"` +
        ' is empty or not in the config or credentials file',
      'correct AWS_PROFILE, or add the profile to ~/.aws/config',
    )
  }
  return { ...profile, ...sections[`services.${profile?.['services'] ?? ''}`] }
}

async function parse(files: SharedFiles, saved: Map<string, Buffer>): Promise<Record<string, Profile>> {
  const { externalDataInterceptor, parseKnownFiles } = await import('@smithy/core/config')
  for (const [path, bytes] of saved) {
    const text = plainForm(path, bytes, path === files.configFilepath)
    // The user's program may have the SDK too, and should go on reading an ordinary file by itself.
    const isPlain = essenceOf(text) === essenceOf(bytes.toString())
    if (isPlain) delete externalDataInterceptor.getFileRecord()[path]
    else externalDataInterceptor.interceptFile(path, text)
  }
  return parseKnownFiles(files)
}

const essenceOf = (text: string): string =>
  text
    .split(/\r?\n/)
    .filter((line) => !/^[ \t]*([#;].*)?$/.test(line))
    .map((line) => line.replace(/ ?= ?/, '='))
    .join('\n')

/**
 * The file as botocore reads it, in a form that the SDK reads alike. The SDK skips every line that it does
 * not understand, and if that is a header, it adds the following keys to the previous profile.
 */
function plainForm(path: string, bytes: Buffer, isConfig: boolean): string {
  const { sections, problem } = parseIni(decodeText(bytes))
  if (problem !== null) {
    throw new RankzeroError('CONFIG', `${path} cannot be read: ${problem}`, 'correct or remove that line')
  }
  sections.delete('DEFAULT')
  const lines = [...sections].flatMap(([name, options]) => [
    `[${sdkHeader(name, isConfig)}]`,
    ...[...options].map(([key, value]) => {
      const text = value.replaceAll(/\n\[.*/g, '').replaceAll('\n', '\n  ')
      return `${key}=${key === 'source_profile' ? sdkName(value) : text}`
    }),
  ])
  return lines.join('\n')
}

function readShared(path: string, name: string): Buffer {
  try {
    return path === '/dev/null' ? Buffer.alloc(0) : readPlain(path, CONFIG_BYTES_MAX)
  } catch (cause) {
    if (['ENOENT', 'ENOTDIR'].includes(errnoOf(cause))) return Buffer.alloc(0)
    throw new RankzeroError(
      'CONFIG',
      `${path} cannot be read: ${messageOf(cause)}`,
      `make it readable, or set ${name} to another file or to /dev/null`,
      { cause },
    )
  }
}
