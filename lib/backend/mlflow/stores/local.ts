/** An artifact root that is a directory, which the server and its clients are meant to share. */
import { createWriteStream } from 'node:fs'
import { mkdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { fileURLToPath } from 'node:url'
import { errnoOf, messageOf } from '../../../base/errors.ts'
import { sha256 } from '../../../rank/sha256.ts'
import { bodyOf, listOf } from '../../core-json.ts'
import type { Outcome } from '../../port.ts'
import { listFiles } from '../core-versions.ts'
import type { MlflowRun } from '../run.ts'
import type { Transfer } from './port.ts'

export class LocalStore {
  /** Set if the server does not see the files. */
  warning = ''
  private readonly run: MlflowRun
  private isChecked = false

  constructor(run: MlflowRun) {
    this.run = run
  }

  async put(transfer: Transfer): Promise<Outcome> {
    const { holder, path } = transfer
    try {
      await copy(transfer)
    } catch (error) {
      const failed = `could not write ${path} to MLflow's artifact root ${holder.root}: ${messageOf(error)}`
      if (/^(ENAMETOOLONG|EISDIR)$/.test(errnoOf(error))) return { is: 'refused', message: failed }
      return { is: 'later', stuck: 'again', message: `${failed}; make that directory writable on this node` }
    }
    if (!this.isChecked || this.warning !== '') await this.check(transfer)
    return { is: 'done' }
  }

  private async check({ holder, signal }: Transfer): Promise<void> {
    const { got, outcome } = await this.run.send(listFiles(holder.id, ''), 'artifacts/list', signal)
    if (outcome.is !== 'done') return
    this.isChecked = true
    this.warning =
      listOf(bodyOf(got)['files']).length > 0
        ? ''
        : `the MLflow server does not see the files that were written to ${holder.root} on this node: ` +
          'share that directory with it, or start it with --artifacts-destination'
  }
}

async function copy({ holder: { root }, path, source, signal }: Transfer): Promise<void> {
  const target = join(root.startsWith('file:') ? fileURLToPath(root) : root, path)
  // The same name on every try, so that a kill leaves nothing behind for good.
  const partial = join(dirname(target), `.rankzero-${sha256(path).slice(0, 16)}.partial`)
  await mkdir(dirname(target), { recursive: true })
  try {
    await pipeline(source.chunks(), createWriteStream(partial, { flush: true }), signal ? { signal } : {})
    await rename(partial, target)
  } finally {
    await rm(partial, { force: true })
  }
}
