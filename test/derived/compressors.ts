import { gunzipSync } from 'node:zlib'

/** For hyparquet, which has no gzip of its own. */
export const compressors = { GZIP: (data: Uint8Array) => new Uint8Array(gunzipSync(data)) }
