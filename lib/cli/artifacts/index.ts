import type { Command } from 'commander'
import { RankzeroError } from '../../base/errors.ts'
import { plural, say } from '../../base/terminal.ts'
import { printableAll } from '../../base/printable.ts'
import { checkCommand } from './check.ts'
import { gcCommand } from './gc.ts'
import { listCommand } from './list.ts'
import { pushCommand } from './push.ts'
import { Artifacts } from '../../reader/artifacts/reader.ts'
import {
  PROJECT_OPTION, projectOf, REMOTE_OPTION, remoteOf, remoteUrlOf, type RemoteFlags,
} from './remote-option.ts'
import type { RemoteArtifacts } from '../../reader/artifacts/remote.ts'
import { auditText, diffText, lineageText, size } from './text.ts'
import { bare, command, dirOf } from '../define.ts'

interface Flags extends RemoteFlags {
  json?: true
}

const VERSION = 'NAME, NAME:VERSION or NAME:ALIAS'
const JSON_HELP = 'Print one JSON object'

export const artifactsCommand = (): Command => bare('artifacts').helpCommand(false)
  .description('List, download, label and clean up the artifacts that runs logged with run.artifact().')
  .addHelpText('after', '\nRefer to a version as net (the newest complete one), net:3 or net:production (an '
    + 'alias).\n'
    + 'If several projects use a name, write PROJECT/net or pass --project.\n\nExample:\n'
    + '  rankzero artifacts get net:production --out ./model')
  .addCommand(listCommand())
  .addCommand(getCommand())
  .addCommand(pushCommand())
  .addCommand(aliasCommand())
  .addCommand(tagCommand())
  .addCommand(diffCommand())
  .addCommand(lineageCommand())
  .addCommand(checkCommand())
  .addCommand(gcCommand())
  .addCommand(auditCommand())

const artifactsOf = (flags: Flags): Artifacts => new Artifacts(dirOf(flags), projectOf(flags))
const localOrRemote = (flags: Flags): Artifacts | RemoteArtifacts =>
  remoteUrlOf(flags) === undefined ? artifactsOf(flags) : remoteOf(flags)

function write<T extends object>(flags: Flags, value: T, text: (printable: T) => string): void {
  process.stdout.write(flags.json === true ? `${JSON.stringify(value)}\n` : text(printableAll(value)))
}

function getCommand(): Command {
  return command('get')
    .summary('Copy the files of a version into a directory')
    .description(
      'Copy the files of a version into DIR and verify their digests. On failure, nothing is written.')
    .argument('<VERSION>', VERSION)
    .requiredOption('--out <DIR>', 'Write to this directory, which must be empty or not exist')
    .option(...REMOTE_OPTION)
    .option(...PROJECT_OPTION)
    .option('--json', `${JSON_HELP}: name, version, digest, out, files, bytes, references`)
    .addHelpText('after', '\nReferenced files are not copied; they are listed on stderr.\n\nExample:\n'
      + '  rankzero artifacts get net:3 --out ./model')
    .action(async (reference: string, flags: Flags & { out: string }) => {
      const artifacts = localOrRemote(flags)
      const { name, version, digest } = await artifacts.find(reference)
      const done = await artifacts.get(`${name}:${version}`, flags.out)
      write(flags, { name, version, digest, ...done }, ({ files, bytes, out }) =>
        `${name}:${version}  ${plural(files, 'file')}, ${size(bytes)}, in ${out}\n`)
      for (const { path, uri } of done.references) say(`${path} is a reference and was not copied: ${uri}`)
    })
}

function aliasCommand(): Command {
  return command('alias')
    .summary('Point an alias at a version')
    .description('Point an alias at this version, moving it from any other version of the artifact.')
    .argument('<VERSION>', VERSION)
    .argument('<ALIAS>', 'Alias name, such as production')
    .option(...REMOTE_OPTION)
    .option(...PROJECT_OPTION)
    .option('--json', `${JSON_HELP}: the version`)
    .addHelpText('after', `
Example:
  rankzero artifacts alias net:3 production`)
    .action(async (reference: string, alias: string, flags: Flags) => write(
      flags, await localOrRemote(flags).alias(reference, alias),
      ({ name, version }) => `${name}:${alias} now points to ${name}:${version}\n`))
}

function tagCommand(): Command {
  return command('tag')
    .summary('Set or remove the tags of a version')
    .description('Set tags on a version. KEY= removes a tag.')
    .argument('<VERSION>', VERSION)
    .argument('<KEY=VALUE...>', 'Tags to set or remove')
    .option(...PROJECT_OPTION)
    .option('--json', `${JSON_HELP}: the version`)
    .addHelpText('after', `
Example:
  rankzero artifacts tag net:3 reviewed=yes`)
    .action((reference: string, tags: string[], flags: Flags) => write(
      flags, artifactsOf(flags).tag(reference, Object.fromEntries(tags.map(pairOf))),
      ({ name, version, tags: now }) => `${name}:${version}  `
        + `${Object.entries(now).map((pair) => pair.join('=')).join(', ') || 'no tags'}\n`))
}

function pairOf(tag: string): [string, string | null] {
  const at = tag.indexOf('=')
  if (at > 0) return [tag.slice(0, at), tag.slice(at + 1) || null]
  throw new RankzeroError('USAGE', `invalid tag '${tag}'`, 'write KEY=VALUE, or KEY= to remove it')
}

function diffCommand(): Command {
  return command('diff')
    .summary('Compare the files of two versions')
    .description('List the files that were added (+), removed (-) or changed (~) from A to B.')
    .argument('<A>', VERSION)
    .argument('<B>', VERSION)
    .option(...PROJECT_OPTION)
    .option('--json', `${JSON_HELP}: added, removed, changed, same`)
    .addHelpText('after', `
Example:
  rankzero artifacts diff net:production net`)
    .action((a: string, b: string, flags: Flags) => write(flags, artifactsOf(flags).diff(a, b), diffText))
}

function lineageCommand(): Command {
  return command('lineage')
    .summary('Show the inputs of a version and what was derived from it')
    .description('Show the upstream and downstream lineage that runs recorded with run.use().')
    .argument('<VERSION>', VERSION)
    .option(...PROJECT_OPTION)
    .option('--json', `${JSON_HELP}: version, madeFrom, usedBy`)
    .addHelpText('after', `
Example:
  rankzero artifacts lineage net:production`)
    .action((reference: string, flags: Flags) =>
      write(flags, artifactsOf(flags).lineage(reference), lineageText))
}

function auditCommand(): Command {
  return command('audit')
    .summary('Show the history of aliases, tags and removals')
    .description('List every alias change, tag change and removal, oldest first.')
    .option(...REMOTE_OPTION)
    .option('--json', 'Print one JSON object per line: at, who, what, name, version, detail')
    .addHelpText('after', `
Example:
  rankzero artifacts audit --json`)
    .action(async (flags: Flags) => {
      const lines = await localOrRemote(flags).audit()
      process.stdout.write(flags.json === true ? lines.map((line) => `${JSON.stringify(line)}\n`).join('')
        : auditText(printableAll(lines)))
    })
}
