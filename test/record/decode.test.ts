import { describe, expect, test } from 'vitest'
import { decodeText } from '../../lib/record/decode.ts'
import { nearest } from '../../lib/record/nearest.ts'

const TEXT = '{"project":"Zürich 東京"}\r\n'
const swapped = (text: string): Buffer => Buffer.from(text, 'utf16le').swap16()

describe('a text is the same', () => {
  test.each([
    ['in UTF-8', Buffer.from(TEXT)], ['with a byte-order mark', Buffer.from(`\ufeff${TEXT}`)],
    ['in UTF-16', Buffer.from(`\ufeff${TEXT}`, 'utf16le')],
    ['in big-endian UTF-16', swapped(`\ufeff${TEXT}`)],
  ])('%s', (_, bytes) => { expect(decodeText(bytes)).toBe(TEXT) })

  test('also when it contains U+FFFD', () => {
    expect(decodeText(Buffer.from('a\ufffd'))).toBe('a\ufffd')
  })

  test('also when it is empty, or one letter', () => {
    expect(['', 'x'].map((text) => decodeText(Buffer.from(text)))).toEqual(['', 'x'])
  })
})

describe('what cannot be known is refused by name, with its line and without a word of it', () => {
  test.each([
    ['Windows-1252', Buffer.from('{\n"key":"Z\u00fcrich"}', 'latin1'), 'line 2 is not valid UTF-8; it may'],
    ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 0x7b, 0, 0, 0]), 'UTF-32'],
    [
      'half a character',
      Buffer.concat([Buffer.from('\ufeffab', 'utf16le'), Buffer.from('x')]),
      'line 1 is not valid UTF-16; the file may be truncated',
    ],
    ['half a surrogate pair', swapped('\ufeffab\n\ud83d'), 'line 2 is not valid UTF-16'],
    ['UTF-16 with an umlaut but no mark', Buffer.from(TEXT, 'utf16le'), 'UTF-16 without a byte order mark'],
    ['UTF-16 without its mark', Buffer.from('{}', 'utf16le'), 'UTF-16 without a byte order mark'],
    ['zero bytes', Buffer.from('ab\0\0'), 'NUL bytes'],
  ])('%s', (_, bytes, why) => {
    expect(() => decodeText(bytes)).toThrow(why)
    expect(() => decodeText(bytes)).not.toThrow(/rich|ab/)
  })
})

describe('the nearest name', () => {
  const NAMES = ['loss', 'val_loss', 'accuracy', 'lr']
  test.each([
    ['Loss', 'loss'], ['val/loss', 'val_loss'], ['val-loss', 'val_loss'], ['acuracy', 'accuracy'],
    ['los', 'loss'], ['speed', null], ['', null], ['l', 'lr'],
  ])('to %j is %j', (word, name) => { expect(nearest(word, NAMES)).toBe(name) })
})
