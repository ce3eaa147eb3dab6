/** What each token allows, from its file and its cookie to the guard. */
import { chmodSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { whyNot, writeAccess, type Asked, type Permission } from '../../lib/ui/model/core-guard.ts'
import { WRITING_PATHS } from '../../lib/ui/model/core-manage.ts'
import { cookieFor, cookieTokens } from '../../lib/ui/server/cookies.ts'
import { permissionOf, storedTokens, temporaryTokens } from '../../lib/ui/server/tokens.ts'
import { scratch } from '../journal/helpers.ts'

it('allows the most that a given token allows', () => {
  const tokens = temporaryTokens()
  const { read, write } = tokens
  const given = [[], [''], [write.slice(1)], [read], [write], [read, 'wrong', write]]
  const allowed = ['none', 'none', 'none', 'read', 'write', 'write']
  expect(given.map((some) => permissionOf(some, tokens))).toEqual(allowed)
  expect(permissionOf(['', 'null'], temporaryTokens())).toBe('none')
})

it('keeps tokens in private files, and replaces those that are exposed or damaged', () => {
  const stem = join(scratch('shm'), 'runs')
  const first = storedTokens(stem)
  expect(first.read).not.toBe(first.write)
  expect(statSync(`${stem}.write.token`).mode & 0o777).toBe(0o600)
  expect(storedTokens(stem)).toEqual(first)
  chmodSync(`${stem}.write.token`, 0o640)
  writeFileSync(`${stem}.read.token`, '')
  const second = storedTokens(stem)
  expect([second.write === first.write, second.read.length]).toEqual([false, 43])
})

it('keeps each token in a cookie of its own', () => {
  const set = [cookieFor('w', false), cookieFor('r', false), cookieFor('x', true)]
  const pairs = set.map((header) => header.split(';')[0]!)
  expect(new Set(pairs.map((pair) => pair.split('=')[0])).size).toBe(3)
  expect(cookieTokens({ cookie: ['other=1', ...pairs].join('; ') })).toEqual(['w', 'r', 'x'])
  expect(set[0]).toContain('HttpOnly; SameSite=Strict')
})

describe.each(WRITING_PATHS)('%s', (path) => {
  const WRITE: Asked = {
    method: 'POST',
    path,
    host: 'localhost:80',
    site: 'same-origin',
    mode: 'cors',
    type: 'application/json',
    permission: 'write',
  }
  const statusOf = (changed: Partial<Asked>, rules = {}) =>
    whyNot({ ...WRITE, ...changed }, { hasToken: true, hosts: ['localhost'], ...rules })?.status ?? 200

  it('needs the write token, also under --no-token, and is refused under --read-only', () => {
    const permissions: Permission[] = ['none', 'read', 'write']
    for (const hasToken of [true, false]) {
      expect(permissions.map((permission) => statusOf({ permission }, { hasToken }))).toEqual([403, 403, 200])
    }
    expect(statusOf({}, { isReadOnly: true })).toBe(403)
  })

  it('needs a POST of JSON from its own origin', () => {
    const requests = [
      { method: 'GET' },
      { type: 'text/plain' },
      { site: 'same-site' },
      { site: '', origin: 'http://localhost:81' },
      { site: '', origin: 'http://localhost:80' },
      { site: '', origin: 'https://proxy', forwardedHost: 'proxy' },
    ]
    expect(requests.map((one) => statusOf(one))).toEqual([405, 415, 403, 403, 200, 200])
  })
})

it('tells the page whether it may write', () => {
  const rules = { hasToken: true, hosts: [] }
  const access = (['none', 'read', 'write'] as const).map((permission) => writeAccess(permission, rules))
  expect(access).toEqual(['needs-token', 'read-only', 'allowed'])
  expect(writeAccess('write', { ...rules, isReadOnly: true })).toBe('read-only')
})
