/** lib/base/temporary.ts in the simulator, where PIDs are unique. Names take nothing from the seed. */
import { renameSync, writeFileSync } from './fs.ts'

export const uniqueName = (): string => String(process.pid)
export const temporaryPath = (path: string): string => `${path}.${uniqueName()}.tmp`
export const isTemporary = (name: string): boolean => name.endsWith('.tmp')
export const removeAbandoned = (): void => {}

export function replaceFile(path: string, text: string): void {
  writeFileSync(temporaryPath(path), text)
  renameSync(temporaryPath(path), path)
}
