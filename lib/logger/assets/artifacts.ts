/**
 * The record of `run.artifact()`. Files get a snapshot, which the agent of the node stores later; bytes are
 * stored at once.
 */
import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { mustAnswerSync } from '../../base/disk-guard.ts'
import { keep } from '../../artifact/index.ts'
import { whyNoName } from '../../artifact/core-names.ts'
import { takeSnapshot, type Owner } from '../../artifact/snapshot.ts'
import { useVersion, type Caller } from '../../artifact/use.ts'
import { errnoOf, messageOf, RankzeroError } from '../../base/errors.ts'
import { ARTIFACT_NAME_CHARS_MAX } from '../../artifact/limits.ts'
import { ARTIFACT_ERROR_CHARS_MAX } from '../limits.ts'
import { isUri, type ArtifactSaid, type ArtifactUse } from '../../record/artifact.ts'
import { handleOf, type AgentLink } from './answers.ts'
import { described, referred } from './assets.ts'
import { projectForUse } from './project.ts'
import type { Recorder } from '../recorder.ts'
import type { Artifact, ArtifactOptions, AssetReference, AssetSource } from '../types.ts'
import { withHome } from '../../base/home.ts'

/** Of a call that says nothing. */
export const NONE: Artifact = { wait: async () => null }

const UNKNOWN_STEP = 'it was first saved before any run.log(), so its step is unknown and its versions get '
  + 'no metrics. Pass step to run.artifact()'

export class Versions {
  readonly #recorder: Recorder
  readonly #dir: string
  readonly #link: AgentLink
  readonly #owner: Owner
  #serial = 0
  /** How often each name was said without a step. */
  readonly #said = new Map<string, number>()
  /** How often each name was logged at each step. */
  readonly #repeats = new Map<string, number>()
  /** Names that were logged without a step before any `log()`, so their metrics may follow each save. */
  readonly #savedFirst = new Set<string>()

  /** `dir`: parent of the run directories, whose store takes bytes. */
  constructor(recorder: Recorder, dir: string, link: AgentLink, owner: Owner) {
    this.#recorder = recorder
    this.#owner = owner
    this.#dir = dir
    this.#link = link
  }

  say(name: string, source: AssetSource, options: ArtifactOptions): Artifact {
    let error: string | undefined
    const said = this.#recorder.say('artifact', (current) => {
      try {
        return { ...this.#describe(name, source, options ?? {}, current), serial: this.#serial++ }
      } catch (cause) {
        error = messageOf(cause).slice(0, ARTIFACT_ERROR_CHARS_MAX)
        throw cause
      }
    })
    if (error !== undefined && typeof name === 'string' && name !== '') {
      const step = Number.isSafeInteger(options?.step) ? options.step : null
      const failed = { name: name.slice(0, ARTIFACT_NAME_CHARS_MAX), step, error }
      this.#recorder.say('artifact', () => ({ failed }))
    }
    if (said === null) return NONE
    this.#recorder.lastArtifact = name
    return handleOf(this.#link, said.serial, (line) => this.#recorder.refusals.warn(
      `artifact ${name}: ${line}`))
  }

  #describe(
    name: string, source: AssetSource, options: ArtifactOptions, current: number | null,
  ): ArtifactSaid {
    const body = artifactBody(this.#dir, name, source, options)
    if (body.path !== undefined) {
      Object.assign(body, takeSnapshot(body.path, {
        parent: this.#dir, owner: this.#owner, sharded: body.sharded, copy: options.policy !== 'immutable',
        warn: (message) => this.#recorder.refusals.warn(`artifact ${name}: ${message}`),
      }))
    }
    if (body.step !== null) return { ...body, repeat: countUp(this.#repeats, `${name}:${body.step}`) }
    const said = { ...body, call: countUp(this.#said, name), repeat: 0 }
    if (current === null) this.#savedFirst.add(name)
    else if (this.#savedFirst.has(name)) this.#recorder.refusals.warn(`artifact ${name}: ${UNKNOWN_STEP}`)
    else return { ...said, current, currentCall: this.#recorder.marks.ofCurrent(current).call }
    return said
  }

  /** @throws RankzeroError if the version may exist, because null would tell the script that it does not. */
  use(reference: string): string | null {
    try {
      if (!isUri(reference)) mustAnswerSync(this.#dir)
      const caller = { holder: process.pid, journal: this.#link.journal(), isRemote: this.#link.isRemote() }
      const { body, path } = useBody(this.#dir, reference, caller)
      this.#recorder.say('artifact', () => body)
      return path
    } catch (error) {
      const isVersion = typeof reference === 'string' && !isUri(reference)
      const known = error instanceof RankzeroError ? error
        : new RankzeroError('UNAVAILABLE', messageOf(error), `check that ${this.#dir} is accessible`)
      if (isVersion && known.code !== 'USAGE') throw known
      this.#recorder.fail(messageOf(error), 'artifact')
      return null
    }
  }
}

/** Returns the count before this call. */
function countUp(counts: Map<string, number>, key: string): number {
  const count = counts.get(key) ?? 0
  counts.set(key, count + 1)
  return count
}

function useBody(dir: string, reference: string, by: Caller): { body: ArtifactUse; path: string | null } {
  if (typeof reference !== 'string') {
    throw new Error('the reference must be a string, such as digits:latest or s3://bucket/key')
  }
  if (isUri(reference)) {
    return { body: { use: reference }, path: reference.startsWith('file:') ? fileURLToPath(reference) : null }
  }
  const { version, digest, path } = useVersion(dir, reference, projectForUse(), by)
  return { body: { use: reference, version, digest }, path }
}

/** @throws Error in words. */
function artifactBody(
  dir: string, name: string, source: AssetSource, options: ArtifactOptions,
): ArtifactSaid {
  const why = typeof name === 'string' ? whyNoName(name) : 'its name must be a string'
  if (why !== null) throw new Error(why)
  const { type = 'model', step, metadata, aliases = [], sharded, policy = 'mutable' } = options
  if (policy !== 'mutable' && policy !== 'immutable') {
    throw new Error(`${name}: its policy must be "mutable" or "immutable"`)
  }
  const all = [aliases].flat()
  if (!all.every((alias) => typeof alias === 'string' && alias !== '')) {
    throw new Error(`${name}: its aliases must be a list of strings`)
  }
  return {
    ...described({ name, type, step: step ?? null, metadata }), call: 0, ...placed(dir, name, source),
    ...all.length === 0 ? {} : { aliases: all }, ...typeof sharded === 'boolean' && { sharded },
  }
}

function placed(
  dir: string, name: string, source: AssetSource,
): Pick<ArtifactSaid, 'path' | 'content' | 'uri' | 'size' | 'sha256'> {
  if (source instanceof Uint8Array) return { content: keep(dir, source) }
  if (typeof source === 'string') {
    const path = resolve(withHome(source))
    try {
      statSync(path)
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') throw error
      throw new Error(`${name}: ${path} does not exist`, { cause: error })
    }
    return { path }
  }
  const { uri } = (source ?? {}) as Partial<AssetReference>
  if (typeof uri === 'string') return { uri, ...referred(source, false) }
  throw new Error(`${name}: the source must be a path, bytes or { uri }`)
}
