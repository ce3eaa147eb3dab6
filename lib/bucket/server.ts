/** The local directory is named by the bucket's URL, and two servers may have a bucket of that name. */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { REGISTRY_FILE } from '../artifact/registry-file.ts'
import { serverPath } from '../base/bucket-dir.ts'
import { RankzeroError } from '../base/errors.ts'
import { replaceFile } from '../base/temporary.ts'
import { isBucketView } from '../ledger/bucket-head.ts'
import { isHeld } from '../ledger/lockdb.ts'
import { fencePath } from '../lock/meeting.ts'
import { isRunId } from '../record/run-id.ts'
import { sha256Of } from '../s3/connection.ts'
import { namedServerOf } from '../s3/environment.ts'
import { readOwn } from './own.ts'

/** Puts away what belongs to another server, and brings back what this one had. */
export async function switchServer(
  parent: string,
  env: NodeJS.ProcessEnv,
  listRuns: () => Promise<string[]>,
): Promise<void> {
  // An address may contain a password.
  const [path, now] = [serverPath(parent), sha256Of(await namedServerOf(env)).slice(0, 16)]
  const recorded = (): string => (existsSync(path) ? readFileSync(path, 'utf8') : now)
  const there = new Set(recorded() === now ? [] : await listRuns())
  const before = recorded()
  if (before === now && existsSync(path)) return
  const isStored = (dir: string): boolean => isBucketView(dir) || readOwn(dir)?.known != null
  const runs = runsIn(parent).filter((run) => isStored(join(parent, run)))
  // One server may have several addresses.
  if (before !== now && !runs.some((run) => there.has(run))) {
    const live = runs.find((run) => isHeld(fencePath(join(parent, run))))
    if (live !== undefined) {
      const why = `run ${live} on this machine is using a bucket of the same name on another server`
      throw new RankzeroError('NOT_WRITABLE', why, 'check AWS_ENDPOINT_URL, or use another prefix')
    }
    const [away, back] = [join(parent, '.servers', before), join(parent, '.servers', now)]
    if (runs.length > 0) move(runs, parent, away)
    move(runsIn(back), back, parent)
  }
  mkdirSync(parent, { recursive: true })
  replaceFile(path, now)
}

const runsIn = (parent: string): string[] =>
  existsSync(parent) ? readdirSync(parent).filter((name) => isRunId(name)) : []

function move(runs: readonly string[], from: string, to: string): void {
  for (const name of [...runs, join('.assets', REGISTRY_FILE)]) {
    if (!existsSync(join(from, name)) || existsSync(join(to, name))) continue
    mkdirSync(dirname(join(to, name)), { recursive: true })
    renameSync(join(from, name), join(to, name))
  }
}
