import { describe, expect, it } from 'vitest'
import { parseRule } from '../../lib/config/core-rules.ts'
import { readRate, readReference, readSha256, referenceText } from '../../lib/config/values.ts'

describe('a retention rule', () => {
  it('has all of its terms, whatever the spacing', () => {
    const { names, ...rule } = parseRule(' net* : last 5 ,  best 3 min val/loss , younger 1.5 h, aliases')
    expect(rule).toMatchObject({
      last: 5,
      best: [{ count: 3, order: 'min', metric: 'val/loss' }],
      younger: 5_400_000,
    })
    expect(names).toBe('net*')
  })

  it.each(['last 0', 'best 3 val/loss', 'younger 7', 'newest 2'])('refuses the term %j', (term) => {
    expect(() => parseRule(`net: ${term}`)).toThrow('unknown term')
  })
})

describe('a secret reference', () => {
  it('can be a command, whose arguments are never shown', () => {
    const reference = readReference({ command: ['pass', 'show', 'comet'] }, '/')
    expect(reference).toEqual({ command: ['pass', 'show', 'comet'] })
    expect(referenceText(reference)).toBe('command pass …')
  })

  it.each([{ command: [] }, { command: 'pass show' }, { comand: ['pass'] }])('is not %j', (raw) => {
    expect(() => readReference(raw, '/')).toThrow('not one of')
  })
})

it.each(['15000/3600', '15000 / 3600 s'])('reads the rate %j', (text) => {
  expect(readRate(text)).toEqual({ max: 15_000, windowMs: 3_600_000 })
})

it('accepts a digest of exactly 64 hex digits', () => {
  expect(readSha256('AB'.repeat(32))).toBe('ab'.repeat(32))
  for (const text of ['a'.repeat(63), 'a'.repeat(65)]) expect(() => readSha256(text)).toThrow('64 hex')
})
