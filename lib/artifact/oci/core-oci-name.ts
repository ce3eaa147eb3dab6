/** Names in `index.json`, where OCI allows only ASCII letters and digits with single separators. */
import { createHash } from 'node:crypto'
import { REFERENCE_NAME } from './core-manifest.ts'
import { OCI_NAME_HASH_CHARS } from '../limits.ts'

const ORIGINAL = 'org.rankzero.reference'
const VALID = /^[a-z\d]+(?:(?:[-._:@+/]|--)[a-z\d]+)*$/i

/** No artifact name or alias contains `@`, so the result is never the name of another one. */
function validName(name: string): string {
  if (VALID.test(name)) return name
  const words = name.match(/[a-z\d]+/gi)?.join('-') ?? 'x'
  return `${words}@${createHash('sha256').update(name).digest('hex').slice(0, OCI_NAME_HASH_CHARS)}`
}

/** The annotations that name `net:3` or `net:best`. A reference that had to be changed is kept beside it. */
export function nameAnnotations(reference: string): Record<string, string> {
  const name = reference.split(':').map(validName).join(':')
  return { [REFERENCE_NAME]: name, ...(name !== reference && { [ORIGINAL]: reference }) }
}
