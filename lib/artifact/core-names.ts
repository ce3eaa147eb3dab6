/**
 * Names of artifacts, and how a version is written: `net` (the newest complete one), `net:3`,
 * `net:production`.
 *
 * Names become folders where versions are laid out, so none may lead out of one.
 */
import { RankzeroError } from '../base/errors.ts'
import { ARTIFACT_NAME_CHARS_MAX } from './limits.ts'

/** The alias that nobody gives: the newest complete version that is not abandoned has it. */
export const LATEST = 'latest'

/** The tag of a version that a rewind has abandoned. Its value is the ID of that run. */
export const ABANDONED_TAG = 'rankzero.abandoned'

export const isAbandoned = ({ tags }: { tags: Record<string, string> }): boolean =>
  Object.hasOwn(tags, ABANDONED_TAG)

/** Until its bucket has given it a number, a version has one above this, which is never shown. */
export const UNNUMBERED = 2 ** 40

export const digestReference = (name: string, digest: string): string => `${name}@sha256:${digest}`

/** Undefined unless it is a digest reference. */
export const digestIn = (reference: string): string | undefined =>
  /^[^:@]+@sha256:([0-9a-f]{64})$/.exec(reference)?.[1]

/** Whether it is a number or a digest, which never comes to mean another version. */
export const isExact = (reference: string): boolean =>
  digestIn(reference) !== undefined || /:v?\d+$/.test(reference)

/** Whether it is `NAME` or `NAME:latest`, whose meaning depends on the calling run. */
export const isLatest = (reference: string): boolean =>
  !reference.includes(':') || reference.endsWith(`:${LATEST}`)

export const referenceOf = (one: { name: string; version: number; digest: string }): string =>
  one.version > UNNUMBERED ? digestReference(one.name, one.digest) : `${one.name}:${one.version}`

const NUMBER = /^v?([1-9]\d{0,14})$/

/** Why an artifact cannot have this name; null: it can. */
export function whyNoName(name: string): string | null {
  const shown = JSON.stringify(name.slice(0, ARTIFACT_NAME_CHARS_MAX))
  if (name.length > ARTIFACT_NAME_CHARS_MAX) {
    return `the name ${shown}… is longer than ${ARTIFACT_NAME_CHARS_MAX} characters`
  }
  if (/[:@\\\p{Cc}]/u.test(name)) {
    return `the name ${shown} contains a colon, @, a backslash or a control character`
  }
  const isPlain = (part: string): boolean => !['', '.', '..'].includes(part) && part === part.trim()
  return name.split('/').every(isPlain) ? null : `the name ${shown} has an empty, "." or ".." component`
}

/** Why a version cannot have this alias; null: it can. */
export function whyNoAlias(alias: string): string | null {
  if (alias === LATEST) return `"${LATEST}" is reserved for the newest complete version`
  if (NUMBER.test(alias)) return `"${alias}" is a version number`
  return alias.includes('/') ? `the alias "${alias}" contains a slash` : whyNoName(alias)
}

/** `which`: a number, or an alias. @throws RankzeroError USAGE. */
export function parseReference(reference: string): { name: string; which: number | string } {
  const colon = reference.indexOf(':')
  const [name, which] = colon < 0
    ? [reference, LATEST] : [reference.slice(0, colon), reference.slice(colon + 1)]
  const why = whyNoName(name) ?? (which === LATEST || NUMBER.test(which) ? null : whyNoAlias(which))
  if (why !== null) {
    throw new RankzeroError('USAGE', `invalid artifact reference ${JSON.stringify(reference)}: ${why}`,
      'write NAME, NAME:VERSION or NAME:ALIAS, as in net, net:3, net:production')
  }
  const number = NUMBER.exec(which)?.[1]
  return { name, which: number === undefined ? which : Number(number) }
}
