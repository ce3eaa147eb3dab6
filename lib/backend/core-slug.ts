/** Names for trackers that forbid some characters. Pure. */
import { sha256 } from '../rank/sha256.ts'

/** The longest name of an artifact in Comet; MLflow takes more. */
const CHARS_MAX = 100
const DIGEST_CHARS = 8

/**
 * The name itself if it is allowed. Otherwise each character that `forbidden` (a global pattern) matches
 * becomes `_`, and the digest of the name follows, so that no two names become one.
 */
export function slugOf(name: string, forbidden = /[^\p{L}\p{N}_.-]|^\./gu, charsMax = CHARS_MAX): string {
  const plain = name.replace(forbidden, '_')
  if (plain === name && name.length <= charsMax) return name
  const start = plain.slice(0, charsMax - DIGEST_CHARS - 1).replace(/\p{Surrogate}$/u, '')
  return `${start}-${sha256(name).slice(0, DIGEST_CHARS)}`
}
