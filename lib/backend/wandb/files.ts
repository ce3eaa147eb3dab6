import { constants } from 'node:fs'
import { copyFile, link, mkdir, open, rm } from 'node:fs/promises'
import { dirname, extname, join } from 'node:path'
import { contentPath } from '../../artifact/index.ts'
import { errnoOf, messageOf } from '../../base/errors.ts'
import { contentOfAsset, isOfStep } from '../../record/index.ts'
import type { AssetSink } from '../asset-writer.ts'
import type { BackendPlace, Outcome, Receipt, StreamAsset } from '../port.ts'
import { imageJson } from './core-images.ts'
import { fileRecord, historyRecord, item, MEDIA, OTHER, timesOf } from './core-records.ts'
import type { OptOuts } from './core-opt-outs.ts'
import type { WandbRun } from './run.ts'

/** Files that W&B writes there by itself. */
const OWN = ['config.yaml', 'output.log', 'requirements.txt', 'diff.patch']

/** There can be no file of this name, or none beside the others: a folder has it, say. */
const OF_NAME = ['ENAMETOOLONG', 'EEXIST', 'EISDIR', 'ERR_FS_EISDIR', 'ENOTDIR']

/**
 * Files of a run, in `files/` of its directory. One that comes again is the same there, and in the run's
 * file. A reference is told with the end.
 */
export class WandbFiles implements AssetSink {
  private readonly run: WandbRun
  private readonly place: BackendPlace
  /** Of the store: the directory above that of the run. */
  private readonly parent: string
  private readonly optOuts: OptOuts

  constructor(run: WandbRun, place: BackendPlace, parent: string, optOuts: OptOuts) {
    this.optOuts = optOuts
    this.run = run
    this.place = place
    this.parent = parent
  }

  get sentBytes(): number {
    return this.run.client?.sentBytes ?? 0
  }

  open(): Promise<Outcome> {
    return this.run.file.open('assets', null)
  }

  receipt(): Receipt | null {
    return this.run.receipt('assets')
  }

  async send(asset: StreamAsset): Promise<Outcome> {
    const content = contentOfAsset(asset)
    if (content === null) return { is: 'done' }
    const source = contentPath(this.parent, content)
    const path = pathOf(asset)
    if (this.optOuts.ignores(path) || this.optOuts.ignores(asset.name)) return { is: 'done' }
    const target = join(this.place['dir'] ?? '', 'files', path)
    try {
      await mkdir(dirname(target), { recursive: true })
      await put(source, target)
    } catch (error) {
      const is = OF_NAME.includes(errnoOf(error)) ? 'refused' : 'later'
      return { is, message: `${target}: ${messageOf(error)}` }
    }
    const { name, step, time, rank, metadata } = asset
    if (!isImage(asset)) return this.run.addAsset([fileRecord(path, OTHER)])
    const format = extname(path).slice(1)
    const caption = metadata?.['caption']
    const about = typeof caption === 'string' ? { caption } : {}
    const image = imageJson({ path, format, rank, ...about, ...await sizeOf(target) }, content)
    const items = [...timesOf(step!, time, Number(this.place['at'])), item(stemOf(name), image)]
    return this.run.addAsset([fileRecord(path, MEDIA), historyRecord(step!, items)])
  }
}

const isImage = ({ type, step }: StreamAsset): boolean => type === 'image' && step !== null
const stemOf = (name: string): string => name.replace(/\.\w+$/, '')

/** Below `files/`. A picture is where W&B looks for those of a step. */
function pathOf(asset: StreamAsset): string {
  const parts = asset.name.split('/').filter((part) => !['', '.', '..'].includes(part))
  const path = parts.join('/').replaceAll('\0', '_') || 'file'
  const end = extname(path)
  const stem = end === '' ? path : path.slice(0, -end.length)
  const digest = asset.sha256!.slice(0, 20)
  if (isImage(asset)) return `media/images/${stem}_${asset.step}_${digest}${end || '.png'}`
  if (isOfStep(asset)) return `${stem}-step-${asset.step}${end}`
  return OWN.includes(path) || path.startsWith('wandb-') ? `logged/${path}` : path
}

/** The same bytes, which take no room where both are on one disk. */
async function put(source: string, target: string): Promise<void> {
  await rm(target, { force: true })
  try {
    await link(source, target)
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') throw error
    await copyFile(source, target, constants.COPYFILE_FICLONE)
  }
}

/** Of a PNG, which all our own calls make. */
async function sizeOf(path: string): Promise<{ width?: number; height?: number }> {
  const file = await open(path)
  try {
    const data = Buffer.alloc(24)
    await file.read(data, 0, data.length, 0)
    const isPng = data.subarray(1, 4).toString('latin1') === 'PNG'
    return isPng ? { width: data.readUInt32BE(16), height: data.readUInt32BE(20) } : {}
  } finally {
    await file.close()
  }
}
