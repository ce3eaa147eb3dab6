/**
 * Bundles the simulator with the real code of lib/, in which the modules that reach outside are exchanged for
 * those of seams/. No line of lib/ knows of it; a mutation exchanges one piece of text on the way.
 */
import { mkdirSync, mkdtempSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { rolldown } from 'rolldown'

const HERE = import.meta.dirname
const ROOT = join(HERE, '../..')
/** Below the checkout, so that a bundle finds PACKAGES. */
const CACHE = join(ROOT, 'node_modules/.cache')

/** Modules as lib/ names them, by the end of their path, and what stands in for them. */
const SEAMS = {
  'node:fs': 'fs.ts', 'node:os': 'os.ts', 'node:crypto': 'crypto.ts', 'node:dns/promises': 'dns.ts',
  'lib/transport/index.ts': 'transport.ts', 'lib/ledger/index.ts': 'ledger.ts',
  'lib/ledger/lockdb.ts': 'ledger.ts', 'lib/journal/index.ts': 'journal.ts',
  'lib/journal/process.ts': 'process.ts', 'lib/backend/jsonl.ts': 'backend.ts',
  'lib/artifact/registry.ts': 'registry.ts', 'lib/base/temporary.ts': 'temporary.ts',
  'lib/artifact/store/sharing.ts': 'sharing.ts', 'lib/base/native.ts': 'native.ts',
  'lib/indexer/schedule.ts': 'indexer.ts', 'lib/query/copy.ts': 'copy.ts',
}

/** Found from where the bundle is; to read them takes longer than to read lib/. */
const PACKAGES = /^(@aws-sdk\/.*|@smithy\/.*|msgpackr|undici|yazl|zeromq)$/

/**
 * Waiting, and looking while one waits, would be most of what is simulated: these numbers (ms) are smaller
 * here, in the same order among themselves.
 */
const SHORTER = {
  'lib/agent/limits.ts': { HEAD_PATIENCE_MS: 20_000, HEAD_START_PAUSE_MS_MAX: 8000, DRAIN_BUSY_MS: 50 },
  'lib/aggregator/limits.ts': {
    MEMBER_SILENT_MS: 30_000, SNAPSHOT_INTERVAL_MS: 1000, TICK_REST_MS: 200, TICK_IDLE_MS: 200,
    MATCH_LONG_MS: 40_000,
  },
  'lib/base/limits.ts': { JOIN_TIMEOUT_MS: 15_000 },
  'lib/delivery/limits.ts': { END_POLL_MS: 100, OUTBOX_SEND_MS: 8000, OUTBOX_STALL_MS: 6000 },
  'lib/backend/limits.ts': { OUTBOX_RETRY_MS_MAX: 6000 },
}

/** Gives a job of any size the intervals of 16,384 ranks. */
const LARGE = { 'lib/base/limits.ts': { LARGE_JOB_RANKS: 0, FLUSH_MS_PER_RANK: 4000 } }

function shorter(file, text, isLarge) {
  for (const [name, ms] of Object.entries({ ...SHORTER[file], ...isLarge && LARGE[file] })) {
    const place = new RegExp(`(?<=export const ${name} = )[\\d_ /]+$`, 'm')
    if (!place.test(text)) throw new Error(`${file} has no ${name}`)
    text = text.replace(place, String(ms))
  }
  return text
}

/**
 * @typedef {{ file: string, find: string, replace: string }} Piece
 * @param {Piece & { also?: Piece } | null} mutation
 * @param {string} pace `small` or `large`
 * @returns {Promise<string>} path of the bundle
 */
export async function bundle(mutation = null, pace = 'small') {
  mkdirSync(CACHE, { recursive: true })
  const outDir = mkdtempSync(join(CACHE, 'sim-'))
  const pieces = mutation === null ? [] : [mutation, ...mutation.also ? [mutation.also] : []]
  const mutated = new Set()
  const seams = {
    name: 'seams',
    resolveId(source, importer) {
      const from = relative(ROOT, importer ?? '')
      if (PACKAGES.test(source)) return { id: source, external: true }
      if (!from.startsWith('lib/')) return null
      const name = source.startsWith('.') ? relative(ROOT, join(ROOT, from, '..', source)) : source
      // Loaded only for a run in a bucket, which test/bucket/ covers.
      if (name === 'lib/bucket/index.ts') return { id: name, external: true }
      const seam = SEAMS[name]
      return seam === undefined ? null : join(HERE, 'seams', seam)
    },
    load(id) {
      const file = relative(ROOT, id)
      if (Object.hasOwn(SHORTER, file)) return shorter(file, readFileSync(id, 'utf8'), pace !== 'small')
      const piece = pieces.find((one) => one.file === file)
      if (piece === undefined) return null
      const text = readFileSync(id, 'utf8')
      const places = text.split(piece.find).length - 1
      if (places !== 1) throw new Error(`${file} has ${places} places that read\n${piece.find}`)
      mutated.add(piece)
      return text.replace(piece.find, () => piece.replace)
    },
    // Loading a module on demand takes real time, in which the simulator goes on with another process.
    transform(text, id) {
      if (relative(ROOT, id) !== 'lib/aggregator/storage/forking.ts') return null
      const loaded = text.replace("import('../../fork/index.ts')", 'Promise.resolve(forkModule)')
      return { code: `${loaded}\nimport * as forkModule from '../../fork/index.ts'`, map: null }
    },
  }
  const built = await rolldown({ input: join(HERE, 'main.ts'), platform: 'node', plugins: [seams] })
  await built.write({ dir: outDir, entryFileNames: 'sim.mjs' })
  await built.close()
  const left = pieces.find((one) => !mutated.has(one))
  if (left !== undefined) throw new Error(`${left.file} is not part of the simulator`)
  return join(outDir, 'sim.mjs')
}
