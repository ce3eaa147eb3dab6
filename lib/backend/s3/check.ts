import { learnEtagForm } from '../../artifact/remote/conditions.ts'
import { openRemote, type RemoteStore } from '../../artifact/remote/store.ts'
import { RankzeroError } from '../../base/errors.ts'
import type { Connect } from '../../http/index.ts'
import { noBucketError } from '../../s3/core-address.ts'
import type { Bucket } from '../../s3/index.ts'
import type { BackendCheck, Finding } from '../port.ts'

/** Reads the index, and tries conditional writes with the file `oci-layout`, which every push writes, too. */
export const checkS3 = (url: string, connect: Connect): Promise<BackendCheck> =>
  examine(url, connect, async (store, { facts, findings }) => {
    facts['versions'] = (await store.read()).index.entries.length
    await store.prepare()
    await learnEtagForm(store)
    const query = { 'uploads': '', 'prefix': store.prefix, 'max-uploads': '1' }
    await store.bucket.call({ method: 'GET', key: '', query }).catch(({ message }: Error) => findings.push({
      level: 'warning', what: `s3: an interrupted upload cannot be resumed: ${message}`,
      remedy: 'allow s3:ListBucketMultipartUploads and s3:ListMultipartUploadParts',
    }))
  })

/** Only a write shows missing permissions or conditions. It changes nothing if `oci-layout` exists. */
export const preflightS3 = (url: string, connect: Connect): Promise<BackendCheck> =>
  examine(url, connect, (store) => store.prepare())

interface Result {
  facts: Record<string, string | number | null>
  findings: Finding[]
}

async function examine(
  url: string, connect: Connect, probe: (store: RemoteStore<Bucket>, result: Result) => Promise<void>,
): Promise<BackendCheck> {
  const result: Result = { facts: { bucket: url || null, server: null, versions: null }, findings: [] }
  let store: RemoteStore<Bucket> | undefined
  try {
    if (url === '') throw noBucketError()
    store = openRemote(url, process.env, { connect })
    await probe(store, result)
  } catch (error) {
    if (!(error instanceof RankzeroError)) throw error
    result.findings.push({ level: 'error', what: `s3: ${error.message}`, remedy: error.remedy })
  } finally {
    result.facts['server'] = store?.bucket.connection.client?.server ?? null
    store?.bucket.close()
  }
  return { name: 's3', ...result }
}
