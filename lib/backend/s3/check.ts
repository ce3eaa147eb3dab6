import { openRemote, type RemoteStore } from '../../artifact/remote/store.ts'
import { RankzeroError } from '../../base/errors.ts'
import type { Connect } from '../../http/index.ts'
import { noBucketError } from '../../s3/core-address.ts'
import type { BackendCheck, Finding } from '../port.ts'

/** Reads the index, and tries conditional writes with the file `oci-layout`, which every push writes, too. */
export async function checkS3(url: string, connect: Connect): Promise<BackendCheck> {
  const facts: Record<string, string | number | null> = { bucket: url || null, server: null, versions: null }
  const findings: Finding[] = []
  let store: RemoteStore | undefined
  try {
    if (url === '') throw noBucketError()
    store = openRemote(url, process.env, { connect })
    facts['server'] = store.bucket.connection.client.server
    facts['versions'] = (await store.read()).index.entries.length
    await store.prepare()
    const query = { 'uploads': '', 'prefix': store.prefix, 'max-uploads': '1' }
    await store.bucket.call({ method: 'GET', key: '', query }).catch(({ message }: Error) => findings.push({
      level: 'warning', what: `s3: an interrupted upload cannot be resumed: ${message}`,
      remedy: 'allow s3:ListBucketMultipartUploads and s3:ListMultipartUploadParts',
    }))
  } catch (error) {
    if (!(error instanceof RankzeroError)) throw error
    findings.push({ level: 'error', what: `s3: ${error.message}`, remedy: error.remedy })
  } finally {
    store?.bucket.close()
  }
  return { name: 's3', facts, findings }
}
