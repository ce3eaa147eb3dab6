/** The script's source as the assets that fill Comet's Code tab. Pure. */
import { sha256 } from '../../rank/sha256.ts'
import type { RunExtras } from '../../record/value-labels.ts'
import type { SentAsset } from './core-assets.ts'

export const sourcesOf = (view: RunExtras | null): [path: string, source: string][] =>
  [...(view?.code ?? [])].flatMap(([path, source]) => (source === null ? [] : [[path, source]]))

export const codeAsset = (path: string, source: string): SentAsset & { sha256: string } => ({
  name: path,
  type: 'source_code',
  step: null,
  size: Buffer.byteLength(source),
  sha256: sha256(source),
  metadata: { source_code_type: 'experiment_creation' },
})

/** Empty if no file is omitted. */
export function codeWarning(view: RunExtras | null): string {
  const omitted = [...(view?.code ?? [])].filter(([, source]) => source === null).map(([path]) => path)
  if (omitted.length === 0) return ''
  return (
    `the Code tab lacks ${omitted.join(' and ')}, because a secret in the source cannot be masked: ` +
    'read the secret from an environment variable'
  )
}
