/** The access tokens of one runs directory. Every server of that directory and user accepts the same ones. */
import { createHash, randomBytes, timingSafeEqual } from 'node:crypto'
import { statSync } from 'node:fs'
import { readOwn } from '../../base/files.ts'
import { replaceFile } from '../../base/temporary.ts'
import { LAYOUT_BYTES_MAX } from '../limits.ts'
import type { Permission } from '../model/core-guard.ts'

export interface Tokens {
  read: string
  write: string
}

const TOKEN = /^[\w-]{43}$/
const GROUP_AND_OTHERS = 0o077

const newToken = (): string => randomBytes(32).toString('base64url')

/** Tokens that are valid for one start of one server. */
export const temporaryTokens = (): Tokens => ({ read: newToken(), write: newToken() })

/** Reads the token files that start with `stem`, and creates the missing ones. */
export function storedTokens(stem: string): Tokens {
  return {
    read: readOrCreate(`${stem}.read.token`),
    write: readOrCreate(`${stem}.write.token`),
  }
}

/** The most that any of the `given` tokens allows. */
export function permissionOf(given: readonly string[], { read, write }: Tokens): Permission {
  const digests = given.map(digestOf)
  const has = (token: string): boolean => digests.some((digest) => timingSafeEqual(digest, digestOf(token)))
  if (has(write)) return 'write'
  return has(read) ? 'read' : 'none'
}

const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest()

function readOrCreate(path: string): string {
  const stored = readToken(path)
  if (stored !== null) return stored
  const token = newToken()
  replaceFile(path, `${token}\n`, { mode: 0o600 })
  return token
}

/** Null if there is none, or if other users could have read it. */
function readToken(path: string): string | null {
  const file = statSync(path, { throwIfNoEntry: false })
  if (file === undefined || (file.mode & GROUP_AND_OTHERS) !== 0) return null
  const token = readOwn(path, LAYOUT_BYTES_MAX).toString().trim()
  return TOKEN.test(token) ? token : null
}
