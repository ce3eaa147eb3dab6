/** Searches a fixture for traces of the machine that recorded it. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { inflateRawSync } from 'node:zlib'
import { filesIn } from './sandbox.ts'

const GZIP_START = Buffer.from([0x1f, 0x8b, 8, 0])
const GZIP_HEADER_BYTES = 10

/** Bucket objects and Parquet pages are gzip streams. Nothing else that rankzero stores compresses text. */
function textOf(bytes: Buffer): string {
  const parts = [bytes.toString('latin1')]
  for (let at = bytes.indexOf(GZIP_START); at >= 0; at = bytes.indexOf(GZIP_START, at + 1)) {
    parts.push(textOf(inflateRawSync(bytes.subarray(at + GZIP_HEADER_BYTES))))
  }
  return parts.join('\n')
}

/** The name and all bytes of each file, including free pages of SQLite and compressed data. */
export const textsIn = (dir: string): Map<string, string> =>
  new Map(filesIn(dir).map((file) => [file, `${file}\n${textOf(readFileSync(join(dir, file)))}`]))

const FOREIGN =
  /(?<!\/srv)\/(home|root|opt|var|tmp|mnt|work|Users)\/[\w.-]+|https?:\/\/(?!127\.0\.0\.1)[\w.-]+/g

/** Paths and URLs that a sandbox does not have. */
export const foreignPathsIn = (texts: Map<string, string>): string[] =>
  [...texts].flatMap(([file, text]) => (text.match(FOREIGN) ?? []).map((path) => `${file}: ${path}`))
