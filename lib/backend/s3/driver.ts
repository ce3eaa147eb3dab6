import type { Driver } from '../driver.ts'
import { s3Backend, s3Place } from './index.ts'

export const driver: Driver = {
  place: ({ run, settings }) => s3Place(run, settings.s3Url),
  open: (place, { settings, connect }, dir) => s3Backend(place, settings.s3Url ?? '', dir, connect),
  check: async ({ url = '' }, _, { connect }) => (await import('./check.ts')).checkS3(url, connect),
}
