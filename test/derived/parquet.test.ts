/** Text columns, as an independent reader sees them. */
import { parquetReadObjects } from 'hyparquet'
import { deserializeTCompactProtocol } from 'hyparquet/src/thrift.js'
import { describe, expect, it } from 'vitest'
import { ParquetBuilder } from '../../lib/derived/parquet.ts'

function fileOf(texts: (string | null)[], isPortable: boolean): ArrayBuffer {
  const builder = new ParquetBuilder(texts.length, undefined, isPortable)
  builder.add({
    name: 'text',
    type: 'string',
    repeats: texts.filter((text) => text !== null).map((text) => [text, 1]),
    present: texts.map((text) => [text !== null, 1]),
  })
  return Uint8Array.from(builder.finish()).buffer
}

describe.each([true, false])('with isPortable %s', (isPortable) => {
  it.each([[['a', 'b', 'a', 'ü']], [[null, '', 'a']], [[null, null]]])('%j is read back', async (texts) => {
    expect(await parquetReadObjects({ file: fileOf(texts, isPortable) })).toEqual(
      texts.map((text) => ({ text })),
    )
  })

  it('a dictionary page is padded for fastparquet only in a portable file', () => {
    const header = deserializeTCompactProtocol({
      view: new DataView(fileOf([null], isPortable)),
      offset: 'PAR1'.length,
    })
    const pageBytes = Number(header['field_3'])
    expect(pageBytes > 0).toBe(isPortable)
  })
})
