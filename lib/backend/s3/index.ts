/** Backend `s3`: the versions and assets of a run go to a bucket. lib/artifact/remote has its layout. */
import { dirname } from 'node:path'
import type { Connect } from '../../http/index.ts'
import type { Backend, BackendPlace } from '../port.ts'
import { VersionWriter } from '../version-writer.ts'
import { AssetBatchWriter } from './assets.ts'
import { BucketSink } from './sink.ts'

/** `now`: the bucket and the server as they are configured now, or ''. */
export function s3Backend(
  place: BackendPlace, now: { url: string; server: string }, dir: string, connect: Connect,
): Backend {
  const { run = '', url = '', server = '' } = place
  const parent = dirname(dir)
  const isForgotten = server !== '' && now.server === ''
  const env = isForgotten ? { ...process.env, AWS_ENDPOINT_URL: server } : process.env
  const sink = new BucketSink({ url: url || now.url, currentUrl: now.url, run, parent, env, connect })
  const assets = new AssetBatchWriter(sink, parent)
  return {
    name: 's3',
    rows: null,
    assets,
    versions: new VersionWriter(sink, parent),
    announce() {},
    status: () => true,
    use: () => ({ fault: '', warning: assets.warning || sink.warning, calls: sink.calls }),
    close: () => { sink.close() },
  }
}
