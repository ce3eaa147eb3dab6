/**
 * Versions of artifacts as MLflow has them: folders of a run, model versions, dataset inputs. Pure.
 *
 * Calls: mlflow.org/docs/latest/rest-api.html. Names: mlflow/utils/validation.py and uri.py.
 */
import type { ArtifactFile } from '../../artifact/core-files.ts'
import type { Version } from '../../artifact/types.ts'
import type { HttpRequest } from '../../http/index.ts'
import { ARTIFACT_LISTING_BYTES_MAX } from '../../artifact/limits.ts'
import { MLFLOW_NAME_CHARS_MAX, MLFLOW_TAG_CHARS_MAX } from './limits.ts'
import { sha256 } from '../../rank/sha256.ts'
import { isUri } from '../../record/artifact.ts'
import { slugOf } from '../core-slug.ts'
import { plain } from './core-facts.ts'
import { keyed } from './core-keys.ts'
import { nameOf, textOf } from './core-names.ts'
import { get, post, type Fact } from './core-requests.ts'

/** The tag by which a model version is found again. */
const DIGEST = 'rankzero.digest'
/** The digest of a dataset has 36 characters at most. */
const DIGEST_CHARS = 32

export const folderOf = ({ name, version }: Version): string => `versions/${slugOf(name)}/${version}`

/** The server reads a path as a URL, and decodes it more than once. */
export const filePathOf = (path: string, hasFolders: boolean): string => hasFolders
  ? path.split('/').map((part) => slugOf(part, /[#%?\p{Cc}]|;$/gu, MLFLOW_NAME_CHARS_MAX)).join('/')
  : slugOf(path, /[^\w.-]/g)

/**
 * The URI of a version that is one reference, or references below one prefix. Null for any other, and for
 * local paths, which MLflow refuses as the source of a model.
 */
export function remoteRootOf(files: readonly ArtifactFile[]): string | null {
  const { uri = '', path = '' } = files[0] ?? {}
  if (!/^(?!file:)[a-z][\w+.-]*:\/\//i.test(uri)) return null
  if (files.length === 1) return uri
  const root = uri.split('/').slice(0, -path.split('/').length).join('/')
  return files.every((file) => file.uri === `${root}/${file.path}`) ? root : null
}

export const getRun = (run: string): HttpRequest =>
  ({ ...get('runs/get', { run_id: run }), bytesMax: ARTIFACT_LISTING_BYTES_MAX })

export const listFiles = (run: string, path: string): HttpRequest =>
  ({ ...get('artifacts/list', { run_id: run, path }), bytesMax: ARTIFACT_LISTING_BYTES_MAX })

/** A slug has no quotes. */
export const findModelVersions = ({ name, digest }: Version): HttpRequest => ({
  ...get('model-versions/search', {
    filter: `name = '${slugOf(name)}' AND tags.\`${DIGEST}\` = '${digest}'`,
  }),
  bytesMax: ARTIFACT_LISTING_BYTES_MAX,
})

export const createModel = ({ name }: Version): HttpRequest =>
  post('registered-models/create', { name: slugOf(name) })

export const createModelVersion = (version: Version, run: string, source: string): HttpRequest =>
  post('model-versions/create', { name: slugOf(version.name), source, run_id: run, tags: tagsOf(version) })

/** `number`, here and below: MLflow's own number of the version. */
export const setModelTag = ({ name }: Version, number: string, tag: Fact): HttpRequest =>
  post('model-versions/set-tag', { name: slugOf(name), version: number, ...tag })

/** MLflow keeps `latest` and `v1` for itself, in any case of letters. */
export const setAlias = ({ name }: Version, number: string, alias: string): HttpRequest =>
  post('registered-models/alias', {
    name: slugOf(name), version: number, alias: slugOf(alias, /[^\p{L}\p{N}_-]|^(?=latest$|v\d+$)/giu),
  })

export function tagsOf({ name, version, digest, step, metadata, tags }: Version): Fact[] {
  const all = {
    ...metadata, ...tags, ...step !== null && { 'rankzero.step': step },
    'rankzero.version': `${name}:${version}`, [DIGEST]: digest,
  }
  const byKey = keyed(Object.entries(all).map(([name, value]) => ({ name, value: plain(value) })), false)
  return [...byKey].map(([key, value]) => ({ key, value: textOf(value, MLFLOW_TAG_CHARS_MAX) }))
}

/** The tag of a run that says where the files of a version are. */
export const locationTag = ({ name, version }: Version, uri: string): Fact =>
  ({ key: nameOf(`version ${slugOf(name)}/${version}`), value: textOf(uri, MLFLOW_TAG_CHARS_MAX) })

export const datasetNameOf = (reference: string): string =>
  slugOf(reference, /\p{Surrogate}|\0/gu, MLFLOW_NAME_CHARS_MAX)

/** `reference`: `digits:3` or a URI. `digest`: of its manifest or listing; null if none is known. */
export function datasetOf(reference: string, digest: string | null): object {
  const scheme = isUri(reference) ? reference.split(':')[0]!.toLowerCase() : 'rankzero'
  const isHttp = /^https?$/.test(scheme)
  return {
    dataset: {
      name: datasetNameOf(reference), digest: (digest ?? sha256(reference)).slice(0, DIGEST_CHARS),
      source_type: isHttp ? 'http' : scheme, source: JSON.stringify({ [isHttp ? 'url' : 'uri']: reference }),
    },
    tags: digest === null ? [] : [{ key: DIGEST, value: digest }],
  }
}

export const logInputs = (run: string, datasets: readonly object[]): HttpRequest =>
  post('runs/log-inputs', { run_id: run, datasets })
