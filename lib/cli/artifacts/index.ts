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
  PROJECT_OPTION, projectOf, REMOTE_OPTION, remoteOf, type RemoteFlags,
} from './remote-option.ts'
import type { RemoteArtifacts } from '../../reader/artifacts/remote.ts'
import { auditText, diffText, lineageText, size } from './text.ts'
import { bare, command, dirOf } from '../define.ts'

interface Flags extends RemoteFlags {
  json?: true
}

const VERSION = 'NAME, NAME:VERSION or NAME:ALIAS'
const JSON_HELP = 'one JSON object'

export const artifactsCommand = (): Command => bare('artifacts').helpCommand(false)
  .summary('versions of models, data sets and other files')
  .description('Lists, gives back, names and cleans up what runs have kept with run.artifact().')
  .addHelpText('after', `
A version is written net (the newest complete one), net:3, or net:production (an alias).
Where projects share a name, write PROJECT/net or give --project.

Example:
  rankzero artifacts get net:production --out ./model`)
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
  flags.remote === undefined ? artifactsOf(flags) : remoteOf(flags)

function write<T extends object>(flags: Flags, value: T, text: (printable: T) => string): void {
  process.stdout.write(flags.json === true ? `${JSON.stringify(value)}\n` : text(printableAll(value)))
}

function getCommand(): Command {
  return command('get')
    .summary('the files of a version as a directory')
    .description('Copies the files of a version into DIR, each checked against its digest: all, or none.')
    .argument('<VERSION>', VERSION)
    .requiredOption('--out <DIR>', 'directory that is empty or not there')
    .option(...REMOTE_OPTION)
    .option(...PROJECT_OPTION)
    .option('--json', `${JSON_HELP}: name, version, digest, out, files, bytes, references`)
    .addHelpText('after', `
References have no bytes here; they are named on stderr.

Example:
  rankzero artifacts get net:3 --out ./model`)
    .action(async (reference: string, flags: Flags & { out: string }) => {
      const artifacts = localOrRemote(flags)
      const { name, version, digest } = await artifacts.find(reference)
      const done = await artifacts.get(`${name}:${version}`, flags.out)
      write(flags, { name, version, digest, ...done }, ({ files, bytes, out }) =>
        `${name}:${version}  ${plural(files, 'file')}, ${size(bytes)}, in ${out}\n`)
      for (const { path, uri } of done.references) say(`${path} is a reference, and was not copied: ${uri}`)
    })
}

function aliasCommand(): Command {
  return command('alias')
    .summary('moves an alias to a version')
    .description('Lets an alias point to this version, and to no other of that name.')
    .argument('<VERSION>', VERSION)
    .argument('<ALIAS>', 'such as production')
    .option(...REMOTE_OPTION)
    .option(...PROJECT_OPTION)
    .option('--json', `${JSON_HELP}: the version`)
    .addHelpText('after', `
Example:
  rankzero artifacts alias net:3 production`)
    .action(async (reference: string, alias: string, flags: Flags) => write(
      flags, await localOrRemote(flags).alias(reference, alias),
      ({ name, version }) => `${name}:${alias} is ${name}:${version}\n`))
}

function tagCommand(): Command {
  return command('tag')
    .summary('gives a version tags, or takes them')
    .description('Sets tags of a version; KEY= removes one.')
    .argument('<VERSION>', VERSION)
    .argument('<KEY=VALUE...>')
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
  throw new RankzeroError('USAGE', `the tag is '${tag}'`, 'write KEY=VALUE, or KEY= to remove it')
}

function diffCommand(): Command {
  return command('diff')
    .summary('files that differ between two versions')
    .description('Names the files that were added (+), removed (-) and changed (~) from A to B.')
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
    .summary('what a version was made from, and what was made from it')
    .description('Follows what runs have said with run.use(), in both directions.')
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
    .summary('who moved, tagged and removed what, and when')
    .description('Lists every change of an alias or a tag, and every removal, the oldest first.')
    .option(...REMOTE_OPTION)
    .option('--json', 'one JSON object per line: at, who, what, name, version, detail')
    .addHelpText('after', `
Example:
  rankzero artifacts audit --json`)
    .action(async (flags: Flags) => {
      const lines = await localOrRemote(flags).audit()
      process.stdout.write(flags.json === true ? lines.map((line) => `${JSON.stringify(line)}\n`).join('')
        : auditText(printableAll(lines)))
    })
}
