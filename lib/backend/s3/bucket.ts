/** The backend that every run in a bucket has. It uploads media and artifacts; lib/bucket does the rest. */
import { basename, dirname } from 'node:path'
import { isThere } from '../../artifact/index.ts'
import { ASSET_BATCH_BYTES, ASSET_SEND_MS } from '../../artifact/limits.ts'
import { hexOf } from '../../artifact/remote/core-index.ts'
import { ARTIFACTS_FOLDER, bucketUrlOf, isBucketRun, MEDIA_FOLDER } from '../../base/bucket-dir.ts'
import { contentOfAsset } from '../../record/index.ts'
import type { Driver } from '../driver.ts'
import type { Outcome, StreamAsset, Writer } from '../port.ts'
import { VersionWriter } from '../version-writer.ts'
import { BucketSink } from './sink.ts'

/** A machine that was lost cannot send it later, so nothing waits for it. */
const notHere = (what: string): Outcome => ({
  is: 'refused',
  message: `${what}, and was not uploaded from there`,
})

function mediaWriter(sink: BucketSink, parent: string): Writer<StreamAsset> {
  return {
    can: { rowsMax: 1, bytesMax: ASSET_BATCH_BYTES, ageMs: 0, amends: true, sendMs: ASSET_SEND_MS },
    encode: (asset) => ({ data: Buffer.from(JSON.stringify(asset)), values: 1 }),
    pack: (parts) => Buffer.concat(parts),
    progress: () => ({ bytes: sink.sentBytes, aside: 0 }),
    open: sink.open,
    end: sink.open,
    write(data, signal) {
      const asset = JSON.parse(Buffer.from(data).toString()) as StreamAsset
      const content = contentOfAsset(asset)
      if (content === null) return sink.open()
      return sink.attempt(signal, async (uploader) => {
        const { store } = uploader
        if (isThere(parent, content)) await uploader.send(new Map([[content.sha256, content.size]]))
        else if ((await store.bucket.head(store.blobKey(content.sha256))) === null) {
          return notHere(`${asset.name} was logged on ${asset.host}`)
        }
        return { is: 'done' }
      })
    },
  }
}

export const driver: Driver = {
  place: () => ({}),
  open(_, { connect }, dir) {
    const [run, parent] = [basename(dir), dirname(dir)]
    const base = { name: 'bucket', rows: null, announce: () => {}, status: () => true }
    if (!isBucketRun(dir)) return base
    const sinkOf = (folder: string): BucketSink => {
      const url = `${bucketUrlOf(parent)}/${folder}`
      return new BucketSink({ url, currentUrl: url, run, parent, env: process.env, connect })
    }
    const [media, versions] = [sinkOf(MEDIA_FOLDER), sinkOf(ARTIFACTS_FOLDER)]
    const ifAbsent = (digest: string, signal: AbortSignal): Promise<Outcome> =>
      versions.attempt(signal, async ({ store }) => {
        const isStored = (await store.read()).index.entries.some(({ manifest }) => hexOf(manifest) === digest)
        return isStored ? { is: 'done' } : notHere('it was logged on another machine')
      })
    return {
      ...base,
      assets: mediaWriter(media, parent),
      versions: new VersionWriter(versions, parent, ifAbsent),
      use: () => ({ fault: '', warning: versions.warning, calls: null }),
      close() {
        media.close()
        versions.close()
      },
    }
  },
}
