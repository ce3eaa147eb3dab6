/** What cli/export/parquet.ts uses of it. */
declare module 'hyparquet-writer' {
  /** The root first, with the number of its columns; then a column each. */
  export interface Element {
    name: string
    num_children?: number
    type?: 'BOOLEAN' | 'INT32' | 'INT64' | 'DOUBLE' | 'BYTE_ARRAY'
    repetition_type?: 'REQUIRED' | 'OPTIONAL'
    converted_type?: 'UTF8'
    logical_type?: { type: 'STRING' }
  }
  export interface Source {
    name: string
    data: ArrayLike<unknown>
    encoding?: 'PLAIN' | 'RLE_DICTIONARY'
    /** Bounds, by which a reader may pass over a row group. */
    statistics: boolean
  }
  export class ByteWriter {
    /** Bytes in its buffer; those that were taken are set to 0 by who took them. */
    index: number
    getBytes(): Uint8Array
  }
  export class ParquetWriter {
    constructor(options: {
      writer: ByteWriter; schema: Element[]; codec: 'UNCOMPRESSED'; createdBy: string
    })
    write(group: { columnData: Source[]; rowGroupSize: number; pageSize: number }): void
    finish(): void
  }
}
