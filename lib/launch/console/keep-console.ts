/** `rankzero keep-console FILE…`: stores the workers' output once their supervisor is killed (pipes.ts). */
import { appendFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { secretsOf } from '../../record/secret-names.ts'
import { RedactedLog } from './redacted-log.ts'

const FIRST_PIPE = 3

/**
 * Reads until all workers have closed their pipes.
 *
 * @param files The log file of each pipe, in the order of their descriptors.
 * @throws the system's error if a file cannot be written.
 */
export async function keepConsole(files: readonly string[]): Promise<number> {
  const secrets = secretsOf(process.env)
  await Promise.all(
    files.map(async (file, i) => {
      const log = new RedactedLog((bytes) => appendFileSync(file, bytes), secrets)
      const pipe = new Socket({ fd: FIRST_PIPE + i, readable: true, writable: false })
      for await (const bytes of pipe) log.push(bytes as Buffer)
      log.flush()
    }),
  )
  return 0
}
