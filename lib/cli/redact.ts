import { json } from 'node:stream/consumers'
import type { Command } from 'commander'
import { secretsOf } from '../record/secret-names.ts'
import { withoutSecrets } from '../record/secrets.ts'
import { command } from './define.ts'

/** For the Python client, which has no rules of its own. The input is on stdin to stay out of `ps`. */
export const redactCommand = (): Command =>
  command('redact')
    .description('Copy JSON from stdin to stdout, with *** in place of each credential.')
    .action(async () => {
      process.stdout.write(JSON.stringify(withoutSecrets(await json(process.stdin), secretsOf(process.env))))
    })
