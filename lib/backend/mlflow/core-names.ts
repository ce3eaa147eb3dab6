/** Names and texts as MLflow takes them (mlflow/utils/validation.py). Pure. */
import { MLFLOW_NAME_CHARS_MAX } from './limits.ts'
import { sha256 } from '../../rank/sha256.ts'
import { isOfStep, type Asset } from '../../record/index.ts'

/**
 * A name of a metric, a parameter or a tag. It may be a path, and must be its own shortest form. `@`, as in
 * `mAP@0.5`, becomes `_`; core-keys.ts resolves the collisions that this causes. A name that is changed
 * otherwise ends with its digest. `colons`: whether to keep them, which runs of earlier releases do not.
 */
export function nameOf(name: string, colons = false): string {
  const plain = name.replaceAll('@', '_')
  return isName(plain, colons) ? plain : withDigest(name, colons)
}

/** A valid name that ends with the digest of `identity`. */
export function withDigest(name: string, colons = false, identity = name): string {
  const parts = name.split('/').filter((part) => part !== '' && part !== '.' && part !== '..')
  const text = parts.join('/').replace(colons ? /[^\p{L}\p{N}_/.\- :]/gu : /[^\p{L}\p{N}_/.\- ]/gu, '_')
  const start = [...text.replace(/^\.\./, '__')].slice(0, MLFLOW_NAME_CHARS_MAX - 9).join('')
  return `${start}-${sha256(identity).slice(0, 8)}`
}

/** For names whose neighbors are unknown: every name that is changed ends with its digest. */
export const distinctNameOf = (name: string): string => isName(name, false) ? name : withDigest(name)

const isName = (name: string, colons: boolean): boolean => name.length <= MLFLOW_NAME_CHARS_MAX
  && /^[\p{L}\p{N}_/.\- :]+$/u.test(name) && (colons || !name.includes(':'))
  && !/^\/|^\.\.|\/$|\/\/|(^|\/)\.{1,2}(\/|$)/.test(name)

/** Path of a file below those of the run; what is looked at step by step has its step in the name. */
export function pathOf(asset: Asset): string {
  const parts = asset.name.split('/').filter((part) => !['', '.', '..'].includes(part))
  const path = textOf(parts.join('/') || 'file', MLFLOW_NAME_CHARS_MAX)
  if (!isOfStep(asset)) return path
  const [, name, end = ''] = /^(.*?)(\.[^./]*)?$/s.exec(path)!
  return `${name}-step-${asset.step}${end}`
}

/** Half a pair is no Unicode, and databases refuse it and the zero character. */
export function textOf(text: string, charsMax: number): string {
  const whole = text.replace(/\p{Surrogate}|\0/gu, '\ufffd')
  if (whole.length <= charsMax) return whole
  return `${whole.slice(0, charsMax - 1).replace(/\p{Surrogate}$/u, '')}…`
}
