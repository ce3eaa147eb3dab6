/** node:fs as the code under test sees it: the present process's files, each call a step where it may die. */
import { context, diskOf, me, step } from '../context.ts'
import { SystemError, type Disk, type File } from '../disk.ts'

interface Opened { disk: Disk; file: File | null; path: string }

const opened = new Map<number, Opened>()
let descriptors = 10_000

export function forgetAll(): void {
  opened.clear()
  descriptors = 10_000
}

function descriptor(fd: number): Opened & { file: File } {
  const found = opened.get(fd)
  if (found === undefined || found.file === null) throw new SystemError('EBADF', 'fd', String(fd))
  return found as Opened & { file: File }
}

export function openSync(path: string, how: string | number = 'r'): number {
  step()
  const flags = typeof how === 'number' ? ['r', 'w', 'r+'][how & 3]! : how
  const disk = diskOf(path)
  let file = disk.files.get(path) ?? null
  if (flags.includes('x') && disk.exists(path)) throw new SystemError('EEXIST', 'open', path)
  if (file === null && flags !== 'r' && flags !== 'r+') file = disk.create(path)
  if (file === null && !disk.directories.has(path)) throw new SystemError('ENOENT', 'open', path)
  opened.set(++descriptors, { disk, file, path })
  return descriptors
}

export function closeSync(fd: number): void {
  opened.delete(fd)
}

export function readSync(fd: number, to: Uint8Array, at: number, length: number, from: number): number {
  step()
  const { file } = descriptor(fd)
  const part = file.bytes.subarray(from, Math.min(file.size, from + length))
  to.set(part, at)
  return part.length
}

export function writeSync(
  fd: number, bytes: Uint8Array, from = 0, length = bytes.length - from, place: number | null = null,
): number {
  step()
  const { disk, file, path } = descriptor(fd)
  if (place !== null) {
    file.bytes.set(bytes.subarray(from, from + length), place)
    return length
  }
  // Short writes are allowed, and a kill may come between them.
  const most = length > 64 ? Math.ceil(length * 0.7) : length
  if (path.endsWith('.spool')) context().laws.spooled.set(path, { file, process: me() })
  return disk.append(file, bytes.subarray(from, from + most), path)
}

export function fsyncSync(fd: number): void {
  const world = step()
  const { disk, file, path } = opened.get(fd)!
  world.spend(disk.syncMs)
  if (file !== null) disk.sync(file, path)
}

export function ftruncateSync(fd: number, size: number): void {
  step()
  descriptor(fd).file.size = size
}

interface Facts {
  size: number
  uid: number
  ino: number
  mode: number
  /** 0: it has no name any more. */
  nlink: number
  isFile: () => boolean
  isDirectory: () => boolean
}

const factsOf = (file: File | null, nlink = 1): Facts => ({
  size: file?.size ?? 0, nlink, uid: 1000, ino: 1, mode: file === null ? 0o700 : 0o600,
  isFile: () => file !== null, isDirectory: () => file === null,
})

export function fstatSync(fd: number): Facts {
  const { disk, file, path } = opened.get(fd)!
  return factsOf(file, file === null || disk.files.get(path) === file ? 1 : 0)
}

export function statSync(path: string, { throwIfNoEntry = true } = {}): Facts | undefined {
  step()
  if (path === '/proc/self/ns/pid') return factsOf(null)
  const disk = diskOf(path)
  const file = disk.files.get(path)
  if (file !== undefined) return factsOf(file)
  if (disk.directories.has(path)) return factsOf(null)
  // A ledger, say: its bytes are nobody's business here.
  if (disk.exists(path)) {
    return { ...factsOf(null), mode: 0o600, isFile: () => true, isDirectory: () => false }
  }
  if (throwIfNoEntry) throw new SystemError('ENOENT', 'stat', path)
  return undefined
}

/** base/platform.ts asks for the first two when it is loaded. */
export const existsSync = (path: string): boolean =>
  path === '/proc/self/status' || path === '/dev/shm' || diskOf(path).exists(path)

export function rmSync(path: string, options: { force?: boolean } = {}): void {
  step()
  if (!diskOf(path).files.delete(path) && options.force !== true) throw new SystemError('ENOENT', 'rm', path)
}

export const unlinkSync = (path: string): void => rmSync(path)

export function renameSync(from: string, to: string): void {
  const world = step()
  const disk = diskOf(from)
  const file = disk.files.get(from)
  if (file === undefined) throw new SystemError('ENOENT', 'rename', from)
  disk.files.delete(from)
  disk.files.set(to, file)
  if (to.endsWith('/status.json')) painted(to, file)
  void world
}

let painted: (path: string, file: File) => void = () => {}
export const whenPainted = (hook: typeof painted): void => { painted = hook }

export function mkdirSync(path: string, options: { recursive?: boolean } | number = {}): void {
  step()
  diskOf(path).makeDirectory(path, typeof options === 'object' && options.recursive === true)
}

export function rmdirSync(path: string): void {
  step()
  diskOf(path).removeDirectory(path)
}

export function readdirSync(path: string): string[] {
  step()
  return diskOf(path).list(path)
}

export function readFileSync(path: string, encoding?: string): string | Buffer {
  step()
  const bytes = diskOf(path).read(path)
  return encoding === undefined ? bytes : bytes.toString(encoding as 'utf8')
}

export function writeFileSync(path: string, text: string): void {
  step()
  const disk = diskOf(path)
  const file = disk.files.get(path) ?? disk.create(path)
  file.size = 0
  const bytes = Buffer.from(text)
  if (disk.append(file, bytes, path) < bytes.length) throw new SystemError('ENOSPC', 'write', path)
}

/** Only diaries are appended to: they tell the transcript. */
export function appendFileSync(path: string, text: string): void {
  const world = step()
  if (diskOf(path).full) throw new SystemError('ENOSPC', 'write', path)
  world.tell(me().name, `: ${text.slice(text.indexOf(']') + 2).trimEnd()}`)
}

export const statfsSync = (): object => ({ type: 0xef53, bavail: 2 ** 30, bsize: 4096, blocks: 2 ** 30 })
export const lstatSync = statSync
export const accessSync = (): void => {}
export const chmodSync = (): void => {}
export const chownSync = (): void => {}
export const copyFileSync = (from: string): never => { throw new SystemError('ENOTSUP', 'copyfile', from) }
export const linkSync = (from: string): never => { throw new SystemError('ENOTSUP', 'link', from) }
export const symlinkSync = linkSync
export const readlinkSync = (path: string): never => { throw new SystemError('EINVAL', 'readlink', path) }
export const realpathSync = (path: string): string => path
export const utimesSync = (): void => {}
export { constants, createReadStream, createWriteStream } from 'node:fs'

/** No simulated process reads the time of a file that it keeps open. */
export const futimesSync = (): void => {}
