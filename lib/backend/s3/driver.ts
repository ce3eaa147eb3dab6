import { namedServerOf } from '../../s3/environment.ts'
import type { Driver } from '../driver.ts'
import { s3Backend } from './index.ts'

/** Asynchronous, because the AWS SDK reads the profile that may name the server. */
export async function loadS3(): Promise<{ driver: Driver }> {
  const server = await namedServerOf(process.env)
  const driver: Driver = {
    // The server is kept with the run, so that a `sync` without AWS_ENDPOINT_URL does not send to AWS.
    place: ({ run, settings }) => ({ run, url: settings.s3Url ?? '', server }),
    open: (place, { settings, connect }, dir) =>
      s3Backend(place, { url: settings.s3Url ?? '', server }, dir, connect),
    check: async ({ url = '' }, _, { connect }) => (await import('./check.ts')).checkS3(url, connect),
    preflight: async ({ url = '' }, _, { connect }) => (await import('./check.ts')).preflightS3(url, connect),
  }
  return { driver }
}
