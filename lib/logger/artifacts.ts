/**
 * The record of `run.artifact()`. Files get a snapshot, which the agent of the node stores later; bytes are
 * stored at once.
 */
import { statSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { keep } from '../artifact/index.ts'
import { whyNoName } from '../artifact/core-names.ts'
import { takeSnapshot, type Owner } from '../artifact/snapshot.ts'
import { useVersion } from '../artifact/use.ts'
import { versionNewsPath } from '../artifact/version-news.ts'
import { monotonicMs, sleep, wallMs } from '../base/clock.ts'
import { errnoOf, messageOf } from '../base/errors.ts'
import { ARTIFACT_NAME_CHARS_MAX, ARTIFACT_WAIT_MS } from '../artifact/limits.ts'
import { ARTIFACT_ERROR_CHARS_MAX } from './limits.ts'
import { isUri, type ArtifactSaid, type ArtifactUse } from '../record/artifact.ts'
import type { PendingPart, RunStatus } from '../record/run-status.ts'
import { described, referred } from './assets.ts'
import { projectForUse } from './project.ts'
import type { Recorder } from './recorder.ts'
import type { Artifact, ArtifactOptions, AssetReference, AssetSource } from './types.ts'
import { withHome } from '../base/home.ts'

/** Of a call that says nothing. */
export const NONE: Artifact = { wait: async () => null }

const UNKNOWN_STEP = 'it was first saved before any run.log(), so its step is unknown and its versions get '
  + 'no metrics. Pass step to run.artifact()'

const NO_NUMBER = 'the bucket has not assigned a version number yet, so wait() returns a digest reference'

export class Versions {
  readonly #recorder: Recorder
  readonly #dir: string
  readonly #runDir: () => string | null
  readonly #owner: Owner
  readonly #begun = wallMs()
  /** How often each name was said without a step. */
  readonly #said = new Map<string, number>()
  /** How often each name was logged at each step. */
  readonly #repeats = new Map<string, number>()
  /** Names that were logged without a step before any `log()`, so their metrics may follow each save. */
  readonly #savedFirst = new Set<string>()

  /** `dir`: parent of the run directories, whose store takes bytes. `runDir`: once it is known. */
  constructor(recorder: Recorder, dir: string, runDir: () => string | null, owner: Owner) {
    this.#recorder = recorder
    this.#owner = owner
    this.#dir = dir
    this.#runDir = runDir
  }

  say(name: string, source: AssetSource, options: ArtifactOptions): Artifact {
    let error: string | undefined
    const said = this.#recorder.say('artifact', (current) => {
      try {
        return this.#describe(name, source, options ?? {}, current)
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
    return artifactOf(said, this.#runDir, this.#begun, (line) => this.#recorder.refusals.warn(line))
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
    else if (!this.#savedFirst.has(name)) return { ...said, current }
    else this.#recorder.refusals.warn(`artifact ${name}: ${UNKNOWN_STEP}`)
    return said
  }

  use(reference: string): string | null {
    let path: string | null = null
    this.#recorder.say('artifact', () => {
      const found = useBody(this.#dir, reference)
      path = found.path
      return found.body
    })
    return path
  }
}

/** Returns the count before this call. */
function countUp(counts: Map<string, number>, key: string): number {
  const count = counts.get(key) ?? 0
  counts.set(key, count + 1)
  return count
}

function useBody(dir: string, reference: string): { body: ArtifactUse; path: string | null } {
  if (typeof reference !== 'string') {
    throw new Error('the reference must be a string, such as digits:latest or s3://bucket/key')
  }
  if (isUri(reference)) {
    return { body: { use: reference }, path: reference.startsWith('file:') ? fileURLToPath(reference) : null }
  }
  const { version, digest, path } = useVersion(dir, reference, projectForUse())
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

/** `begun`: what was committed before is of an earlier life of the run. */
export function artifactOf(
  { name, step, call, repeat, sharded }: ArtifactSaid, runDir: () => string | null, begun: number,
  warn: (line: string) => void,
): Artifact {
  // A sharded call that only this rank repeats is not committed before the run ends.
  const isIt = (one: Pick<PendingPart, 'name' | 'step' | 'call' | 'repeat'>): boolean => one.name === name
    && (step === null ? one.call === call : one.step === step && (sharded || (one.repeat ?? 0) === repeat))
  /** Null: not yet; '': never. */
  const find = async (path: string): Promise<string | null> => {
    try {
      const text = await readFile(path, 'utf8')
      const { artifacts, state, bucket, updatedAt } = JSON.parse(text) as RunStatus
      // A resumed run has the last job's status until its new aggregator has started.
      if (bucket !== undefined || updatedAt < begun) return null
      const found = artifacts?.newest.findLast((one) => isIt(one) && one.at >= begun)
      if (found !== undefined) return `${name}:${found.version}`
      const late = artifacts?.unnumbered?.findLast((one) => isIt(one) && one.at >= begun)
      if (late !== undefined) warn(`artifact ${name}: ${NO_NUMBER}`)
      if (late !== undefined) return late.reference
      const hasFailed = artifacts?.pending?.some((one) => isIt(one) && one.error !== undefined) ?? false
      return hasFailed || state === 'ended' ? '' : null
    } catch {
      return null
    }
  }
  return {
    async wait(timeoutMs = Infinity) {
      const until = monotonicMs() + timeoutMs
      for (;;) {
        const dir = runDir() ?? ''
        const found = await find(versionNewsPath(dir)) ?? await find(join(dir, 'status.json'))
        if (found !== null) return found || null
        if (monotonicMs() >= until) return null
        await sleep(ARTIFACT_WAIT_MS)
      }
    },
  }
}
