import type { Command } from 'commander'
import { storageBy, type Holder } from '../../artifact/retention/core-storage.ts'
import type { Registry, Version } from '../../artifact/registry.ts'
import { byAge } from '../../artifact/remote/core-index.ts'
import { RankzeroError } from '../../base/errors.ts'
import { printableAll } from '../../base/printable.ts'
import { command, dirOf } from '../define.ts'
import { versionOf, versionsNamed, withStore } from '../../reader/artifacts/open.ts'
import {
  PROJECT_OPTION, projectOf, REMOTE_OPTION, remoteOf, remoteUrlOf, type RemoteFlags,
} from './remote-option.ts'
import { contentsOf, runsWithAssets } from './runs.ts'
import { storageText, versionsText } from './text.ts'

interface Flags extends RemoteFlags {
  by?: string
  json?: true
}

const GROUPS = ['name', 'run', 'type'] as const
type Group = typeof GROUPS[number]
/** Assets of runs have no versions. */
const ASSETS = 'assets of runs'

export const listCommand = (): Command => command('list')
  .summary('List artifacts and their sizes, or the versions of one')
  .description('List storage use by name, run or type. With NAME, list the versions of that artifact.')
  .argument('[NAME]', 'Artifact name, or PROJECT/NAME')
  .option('--by <what>', `Group storage use by one of: ${GROUPS.join(', ')}`, 'name')
  .option(...REMOTE_OPTION)
  .option(...PROJECT_OPTION)
  .option('--json', 'Print one JSON object per line')
  .addHelpText('after', '\nColumns:\n'
    + '  stored     total size, counting identical files once\n'
    + '  exclusive  size of the files that no other row uses\n\nExample:\n'
    + '  rankzero artifacts list net')
  .action(async (name: string | undefined, flags: Flags) => {
    process.stdout.write(await (name === undefined ? listStorage(flags) : listVersions(name, flags)))
  })

const lines = (all: readonly object[]): string => all.map((one) => `${JSON.stringify(one)}\n`).join('')

async function listStorage(flags: Flags): Promise<string> {
  const [dir, by] = [dirOf(flags), groupOf(flags.by)]
  const rows = remoteUrlOf(flags) === undefined
    ? withStore(dir, (registry) => storageBy(holders(registry, dir, by))) : await remoteOf(flags).storage(by)
  return flags.json === true ? lines(rows) : storageText(by, printableAll(rows))
}

async function listVersions(name: string, flags: Flags): Promise<string> {
  const isLocal = remoteUrlOf(flags) === undefined
  const project = projectOf(flags)
  const versions = isLocal ? withStore(dirOf(flags), (registry) => {
    const all = versionsNamed(registry, name, project)
    return all.length > 0 ? all : [versionOf(registry, name, project)]
  }) : await remoteOf(flags).list({ name })
  // For its error, which says that there is no such name.
  if (versions.length === 0) await remoteOf(flags).find(name)
  if (flags.json === true) return lines(versions)
  const complete = (isLocal ? versions : versions.toSorted(byAge))
    .filter(({ state, abandoned }) => state === 'complete' && !abandoned)
  const latest = new Map(complete.map((one) => [one.project, `${one.name}:${one.version}`]))
  return versionsText(printableAll(versions), new Set(latest.values()))
}

function groupOf(by = 'name'): Group {
  const found = GROUPS.find((one) => one === by)
  if (found !== undefined) return found
  throw new RankzeroError('USAGE', `invalid --by '${by}'`, `use one of: ${GROUPS.join(', ')}`)
}

function holders(registry: Registry, dir: string, by: Group): Holder[] {
  const versions = registry.list()
  const contents = registry.contents(versions)
  const group = (version: Version): string => version[by]
  const runs = [...runsWithAssets(dir)].filter(({ assets }) => contentsOf(assets).size > 0)
  return [
    ...versions.map((version, i) => ({ group: group(version), versions: 1, contents: contents[i]! })),
    ...runs.flatMap(({ run, assets }) => by === 'type'
      ? assets.map((asset) => ({ group: asset.type, versions: 0, contents: contentsOf([asset]) }))
      : [{ group: by === 'run' ? run : ASSETS, versions: 0, contents: contentsOf(assets) }]),
  ]
}
