/** Copies a run to a bucket. It stays hidden there until the last commit. */
import { dirname, join } from 'node:path'
import { isThere } from '../../artifact/index.ts'
import { hasRegistry } from '../../artifact/registry.ts'
import { offersOf, pushVersions } from '../../artifact/remote/push.ts'
import { Uploader } from '../../artifact/remote/uploader.ts'
import { ARTIFACTS_FOLDER, MEDIA_FOLDER } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'
import { plural, say } from '../../base/terminal.ts'
import { consoleFilesIn, patchesIn, uploadFile } from '../../bucket/attachments.ts'
import { readHead } from '../../bucket/heads.ts'
import { claimKey } from '../../bucket/keys.ts'
import { newHolder } from '../../bucket/own.ts'
import { Publisher } from '../../bucket/publisher.ts'
import { withStore, type RunStore } from '../../bucket/store.ts'
import { Writer, type Commit } from '../../bucket/writer.ts'
import type { Ledger } from '../../ledger/index.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { openToRead } from '../../query/index.ts'
import { LedgerStatus } from '../../query/status/status-of-ledger.ts'
import { assetsIn } from '../../query/streams/asset-reader.ts'
import { withRegistry } from '../../reader/artifacts/open.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { contentOfAsset } from '../../record/index.ts'
import { redactDocument } from '../../record/redaction.ts'
import { lastPosition, type ProgressBar } from '../sync/reindex.ts'

export async function upload(found: FoundRun, parent: string, bar: ProgressBar): Promise<void> {
  const ledger = openToRead(found.dir)
  try {
    await withStore(parent, (store) => uploadTo(store, found, ledger, bar))
  } catch (error) {
    if (!(error instanceof RankzeroError) || error.code !== 'FENCED') throw error
    const why = `${parent} has records of run ${found.run} that ${found.dir} lacks, so nothing was replaced`
    throw new RankzeroError(
      'USAGE',
      why,
      'copy it in the other direction, or delete it there with rankzero rm',
    )
  } finally {
    ledger.close()
  }
}

async function uploadTo(
  store: RunStore,
  { run, dir }: FoundRun,
  ledger: Ledger,
  bar: ProgressBar,
): Promise<void> {
  const [pos, written] = [lastPosition(ledger), readStatus(dir)]
  const status = written?.state === 'ended' ? written : new LedgerStatus(dir).read()
  const before = (await readHead(store, run))?.head?.header
  const files = consoleFilesIn(dir)
  const writer = new Writer(store, {
    run,
    dir,
    ledger,
    own: { holder: newHolder(), known: null },
    onProgress: (done) => bar.show(done, pos),
  })
  // An earlier version did not redact its status.
  const { params, others, provenance } = status
  const final: Commit = {
    pos,
    status: { ...status, ...redactDocument({ params, others, provenance }) },
    isOpen: false,
    ...(files.length > 0 && { hasConsole: true }),
  }
  const partial: Commit =
    before !== undefined && before.unfinished === undefined ? final : { ...final, unfinished: 'copy' }
  const commit = () => writer.commit(() => partial)
  const head = await commit()
  for (const name of [...patchesIn(dir), ...files]) await uploadFile(store, `${run}/${name}`, join(dir, name))
  await uploadContents(store, run, ledger)
  await new Publisher(writer, commit).publish(head, true)
  for (const key of [status.key, ...(status.aliases ?? [])]) {
    if (key !== run) await claimKey(store, { project: status.project, key, run }, 'list')
  }
  await writer.commit(() => final)
  bar.finish(pos)
}

async function uploadContents(store: RunStore, run: string, ledger: Ledger): Promise<void> {
  const parent = dirname(dirname(ledger.path))
  const contents = assetsIn(ledger).flatMap((asset) => contentOfAsset(asset) ?? [])
  const here = contents.filter((content) => isThere(parent, content))
  if (here.length < contents.length) {
    const what = plural(contents.length - here.length, 'media or asset file')
    say(`${what} not copied: missing from ${parent}/.assets`)
  }
  const media = new Uploader(store.below(MEDIA_FOLDER), parent)
  await store.guard(media.send(new Map(here.map(({ sha256, size }) => [sha256, size]))))
  const offers = hasRegistry(parent)
    ? withRegistry(parent, (registry) =>
        offersOf(
          registry,
          registry.list({ run }).filter(({ state }) => state === 'complete'),
        ),
      )
    : []
  if (offers.length > 0)
    await store.guard(pushVersions(new Uploader(store.below(ARTIFACTS_FOLDER), parent), offers))
}
