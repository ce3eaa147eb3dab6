import type { Command } from 'commander'
import { isAboutBackend, isAboutUnused } from '../../config/backend-settings.ts'
import type { CurrentConfig } from '../../config/central.ts'
import { findSetting, type Sources } from '../../config/find.ts'
import { readConfig } from '../../config/layers.ts'
import { readPath } from '../../config/values.ts'
import type { RankzeroError } from '../../base/errors.ts'
import { DISK_ANSWER_MS } from '../../base/limits.ts'
import { say } from '../../base/terminal.ts'
import { mustAnswer, silentAmong } from '../../base/disk-guard.ts'

/** They begin something, or show how it would begin, so they ask for the central configuration. */
const ASKING = new Set(['run', 'sync', 'relay', 'show'])
/** They show what is wrong instead of stopping at it. */
const PATIENT = new Set(['doctor', 'show'])

const known: { sources: Sources; config: CurrentConfig | null } = {
  sources: { env: process.env }, config: null,
}

/** Environment, files and central document, as this command found them when it began. */
export const commandSources = (): Sources => known.sources
export const commandConfig = (): CurrentConfig | null => known.config
export const configProblems = (): readonly RankzeroError[] => known.config?.problems ?? []

/** `sync` takes the backends of its runs, which are not known yet. */
function mayUseComet(command: Command): boolean {
  if (command.name() !== 'run') return ['sync', 'relay', 'doctor'].includes(command.name())
  const sources = { ...known.sources, flags: command.opts(), onInvalid: () => {} }
  return findSetting('backend', sources).value.includes('comet')
}

/**
 * First in each command. `--config` becomes a variable, so that whatever is started knows it, too.
 * @throws RankzeroError CONFIG; TIMEOUT: a disk does not answer.
 */
export async function readSources(command: Command): Promise<void> {
  const { env } = process
  const { config: flag } = command.opts<{ config?: string }>()
  const own = findSetting('config', { env, flags: { config: flag } }).value
  if (own !== null) env['RANKZERO_CONFIG'] = own
  env['RANKZERO_WORKDIR'] = process.cwd()
  const vendors = env['COMET_CONFIG']?.trim() ? [readPath(env['COMET_CONFIG'], process.cwd())] : []
  await mustAnswer([...own === null ? [] : [own], ...vendors])
  const home = env['HOME'] ?? ''
  if (home !== '' && (await silentAmong([home])).length > 0) {
    if (command.name() !== 'run') await mustAnswer([home])
    say(`${home} did not respond within ${DISK_ANSWER_MS / 1000} s; ignoring the configuration files in it`)
    return
  }
  // Loaded where it is used: most commands ask nobody.
  const config = ASKING.has(command.name())
    ? await (await import('../../config/central.ts')).currentConfig(env)
    : { ...readConfig(env), stale: null }
  known.config = config
  known.sources = { env, layers: config.layers }
  const { central, stale, problems } = config
  if (stale !== null && central?.copy) {
    const seen = new Date(central.copy.at).toISOString()
    say(`the central configuration ${central.url}: ${stale}; using the cached copy from ${seen}`)
  }
  if (ASKING.has(command.name()) || command.name() === 'doctor') for (const line of config.warnings) say(line)
  if (config.layers.length > 0 && mayUseComet(command)) {
    for (const line of (await import('../../config/keys.ts')).cometKeyWarnings(known.sources)) say(line)
  }
  if (problems.length === 0 || PATIENT.has(command.name())) return
  const isOfRelay = (one: RankzeroError): boolean =>
    command.name() === 'relay' && !isAboutUnused(one, ['kafka'])
  // The aggregator reports the setting of a backend, and leaves that backend's data pending.
  const problem = problems.find((one) => !isAboutBackend(one) || isOfRelay(one))
  if (problem !== undefined) throw problem
}
