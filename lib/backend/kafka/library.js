/** The entry point of dist/kafka/index.cjs (see bundle.js): the client library, with working codecs. */
import { compressionsAlgorithms } from '@platformatic/kafka'
import { decompressSnappy } from './core-snappy.ts'

export { Admin, Consumer, NetworkError, Producer, saslOAuthBearer } from '@platformatic/kafka'

const { gzip, lz4, snappy, zstd } = compressionsAlgorithms
const rawSnappy = snappy.decompressSync
const decoders = {
  gzip: gzip.decompressSync,
  lz4: lz4.decompressSync,
  snappy: (data) => Buffer.concat(decompressSnappy(data, rawSnappy)),
  zstd: zstd.decompressSync,
}

for (const [name, decode] of Object.entries(decoders)) {
  compressionsAlgorithms[name].decompressSync = (data) => {
    try {
      return decode(data)
    } catch (error) {
      // Users see the innermost cause, and the WebAssembly codecs report only "unreachable".
      // oxlint-disable-next-line preserve-caught-error
      throw new Error(`cannot decompress a batch with ${name} (${error.message})`)
    }
  }
}
