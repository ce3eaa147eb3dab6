import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeGraph, encodeGraph } from '../../lib/state/snapshot/graph.ts'
import { graphDifference } from './snapshot-law.ts'

class Known {
  next: unknown = null
}

const SCHEMA = { prototypes: [Known.prototype], anchors: [] }
const copyOf = (value: unknown): unknown => decodeGraph(encodeGraph(value, SCHEMA), SCHEMA)

test('keeps any plain value', async () => {
  const values = fc.anything({ withMap: true, withSet: true, withNullPrototype: true, maxDepth: 3 })
  await fc.assert(fc.property(values, (value) => graphDifference(value, copyOf(value)) === null))
})

test('keeps special numbers, typed arrays, classes, cycles and identity', () => {
  const known = new Known()
  const numbers = [NaN, -0, Infinity, -Infinity, Number.MIN_VALUE, 2 ** 53]
  known.next = {
    numbers,
    again: numbers,
    views: [Float64Array.from(numbers).subarray(1), Int32Array.of(-1), Uint8Array.of(1), Buffer.from('abc')],
    byObject: new Map<unknown, unknown>([
      [known, numbers],
      [numbers, undefined],
      [NaN, [[1]]],
    ]),
    pattern: /^a.*$/su,
    loneSurrogate: '\ud800',
    fromUser: JSON.parse('{"__proto__": {"a": 1}, "constructor": 2, "7": 3}'),
  }
  expect(graphDifference(known, copyOf(known))).toBeNull()
})

test('keeps a linked list that is longer than the call stack', () => {
  let list: Known | null = null
  for (let i = 0; i < 30_000; i++) list = Object.assign(new Known(), { next: list })
  let length = 0
  for (let each = copyOf(list) as Known | null; each !== null; each = each.next as Known | null) length++
  expect(length).toBe(30_000)
})

test.each<[string, unknown]>([
  ['a function', () => 1],
  ['a symbol', Symbol('s')],
  ['a bigint', 1n],
  ['an unknown class', new (class Other extends Known {})()],
  ['a WeakMap', new WeakMap()],
  ['a date', new Date(0)],
  ['an unknown typed array', new Float32Array(1)],
  ['a sparse array', Object.assign([], { 2: 1 })],
  ['a map with a field', Object.assign(new Map(), { more: 1 })],
  ['a symbol as a key', { [Symbol('s')]: 1 }],
  ['a hidden field', Object.defineProperty({}, 'hidden', { value: 1 })],
])('refuses %s', (_, field) => {
  expect(() => encodeGraph({ field }, SCHEMA)).toThrow(/^cannot store/)
})

test('refuses truncated and extended bytes', () => {
  const bytes = encodeGraph({ list: [new Known()], view: Float64Array.of(1, 2) }, SCHEMA)
  for (let length = 0; length < bytes.length; length++) {
    expect(() => decodeGraph(bytes.subarray(0, length), SCHEMA)).toThrow(Error)
  }
  expect(() => decodeGraph(Buffer.concat([bytes, Buffer.of(0)]), SCHEMA)).toThrow(/length/)
})
