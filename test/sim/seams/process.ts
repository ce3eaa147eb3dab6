/** lib/journal/process.ts: who lives, by pid and start time, as /proc of the present node says it. */
import type { Origin } from '../../../lib/record/index.ts'
import { context, me } from '../context.ts'
import { mkdirSync, rmSync, writeSync } from './fs.ts'

export function procStart(pid: number): number {
  const process = context().world.processes.get(pid)
  const seen = process !== undefined && process.node === me().node && !process.reaped
  return seen ? process.started : 0
}

export const isRunning = (pid: number, start: number): boolean => procStart(pid) === start
export const pidNamespace = (): number => 1
export const networkNamespace = (): number => 1
export const bootId = (): string => me().node.bootId

export function livesAs(origin: Origin): boolean {
  if (origin.bootId !== bootId()) return origin.node !== me().node.name
  return context().world.processes.get(origin.pid)?.alive === true
}

export const temporarySuffix = (): string => '.tmp'
export const sweep = (): void => {}
export const makeDirectory = (path: string): void => mkdirSync(path, { recursive: true })
export const removeFile = (path: string): void => rmSync(path, { force: true })

export function writeWhole(fd: number, bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) done += writeSync(fd, bytes, done)
}
