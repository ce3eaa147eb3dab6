import type { Command } from 'commander'
import { plural, progress, say } from '../../base/terminal.ts'
import { printableAll } from '../../base/printable.ts'
import { command } from '../define.ts'
import { PROJECT_OPTION, REMOTE_OPTION, remoteOf, type RemoteFlags } from './remote-option.ts'
import type { Pushed } from '../../reader/artifacts/remote.ts'
import { size } from './text.ts'

export const pushCommand = (): Command => command('push')
  .summary('Upload versions to an S3 bucket')
  .description(
    'Upload versions with their aliases and tags to an S3 bucket, skipping files that it already has.')
  .argument('[VERSION...]', 'NAME, NAME:VERSION or NAME:ALIAS (default: all complete versions)')
  .option(REMOTE_OPTION[0], 'Upload to s3://BUCKET/PREFIX (default: RANKZERO_S3_URL)')
  .option(...PROJECT_OPTION)
  .option('--json', 'Print one JSON object: remote, versions, sent')
  .addHelpText('after', `
Example:
  rankzero artifacts push net:production --remote s3://models/team`)
  .action(async (references: string[], flags: RemoteFlags & { json?: true }) => {
    const line = progress()
    let [sent, hasWaited] = [0, false]
    const pushed = await remoteOf(flags).push(references, {
      onProgress(bytes) {
        sent += bytes
        line.show(`rankzero: ${size(sent)} sent`)
      },
      onLocked({ message, remedy }) {
        if (!hasWaited) say(`${message}; this push will ${remedy}`)
        hasWaited = true
      },
    }).finally(() => { line.clear() })
    process.stdout.write(flags.json === true ? `${JSON.stringify(pushed)}\n` : pushText(printableAll(pushed)))
  })

const pushText = ({ remote, versions, sent }: Pushed): string => [
  ...versions.filter(({ version, remoteVersion }) => version !== remoteVersion)
    .map((one) => `${one.name}:${one.version} is ${one.name}:${one.remoteVersion} in the bucket\n`),
  `${plural(versions.length, 'version')} in ${remote}; `,
  `${size(sent.bytes)} in ${plural(sent.contents, 'file')} sent\n`,
].join('')
