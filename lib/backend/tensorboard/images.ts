import { contentOf, isThere } from '../../artifact/index.ts'
import { ASSET_BATCH_BYTES } from '../../artifact/limits.ts'
import { TENSORBOARD_IMAGE_BYTES_MAX } from './limits.ts'
import { contentOfAsset } from '../../record/index.ts'
import type { AppendFile } from '../append-file.ts'
import type { Outcome, StreamAsset, Writer } from '../port.ts'
import { imageRecord } from './core-events.ts'

/** Pictures of a run; TensorBoard has no place for other files. `parent`: of the store of contents. */
export const imageWriter = (file: AppendFile, parent: string): Writer<StreamAsset> => ({
  can: { rowsMax: 1, bytesMax: ASSET_BATCH_BYTES, ageMs: 0, amends: true },
  encode: (asset) => ({ data: Buffer.from(JSON.stringify(asset)), values: 1 }),
  pack: (parts) => parts[0]!,
  open: (cursor) => file.open(cursor),
  async write(data): Promise<Outcome> {
    const asset = JSON.parse(Buffer.from(data).toString()) as StreamAsset
    const { type, name, step, time, host } = asset
    const content = contentOfAsset(asset)
    if (type !== 'image' || content === null) return file.write(new Uint8Array())
    if (content.size > TENSORBOARD_IMAGE_BYTES_MAX) {
      return { is: 'refused', message: `${name} is too large to display as an image (${content.size} bytes)` }
    }
    if (!isThere(parent, content)) {
      return { is: 'refused', message: `the content of ${name} is on ${host}, which does not share the run `
        + 'directory' }
    }
    const parts: Uint8Array[] = []
    for await (const part of contentOf(parent, content)) parts.push(part)
    const encoded = Buffer.concat(parts)
    return file.write(imageRecord(time, step ?? 0, name.replace(/\.\w+$/, ''), encoded, sizeOf(encoded)))
  },
  end: () => file.close(),
})

/** Width and height of a PNG, which all our own calls make; null: another kind. */
function sizeOf(encoded: Buffer): [number, number] | null {
  const isPng = encoded.length > 24 && encoded.subarray(1, 4).toString('latin1') === 'PNG'
  return isPng ? [encoded.readUInt32BE(16), encoded.readUInt32BE(20)] : null
}
