import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { delimiter, dirname, join, relative } from 'node:path'
import { defineConfig, type Plugin } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { buildFor } from './test/setup/built.js'
import {
  currentTier, differsByTier, END_TO_END, filesOf, includes, ROOT, tierOf, TIERS,
} from './test/setup/tiers.js'

const tier = currentTier()
/** Set by .ci/run, which has just run `npm run lint` and `npm test`. */
const isAfterQuick = process.env['RANKZERO_TESTS_AFTER_QUICK'] === '1'
const hasRun = (file: string): boolean =>
  file === 'test/tidy.long.test.ts' || (tierOf(file) === 'quick' && !differsByTier(file))
const files = filesOf(tier).filter((file) => !isAfterQuick || !hasRun(file))

/** A slow file that started last would leave the other workers idle. */
class SlowFirst extends BaseSequencer {
  override async sort(specs: TestSpecification[]): Promise<TestSpecification[]> {
    await buildFor(specs.map(({ moduleId }) => moduleId))
    const folders = [...END_TO_END.keys()]
    const place = ({ moduleId }: TestSpecification): number => {
      const file = relative(ROOT, moduleId)
      const folder = folders.indexOf(file.split('/')[1]!)
      // A worker is reused only if the next file shares workers too.
      if (projectOf(file) === 'shared') return 100
      return (folder < 0 ? folders.length : folder) - 100 * TIERS.indexOf(tierOf(file))
    }
    const places = new Map(specs.map((spec) => [spec, place(spec)]))
    return (await super.sort(specs)).sort((a, b) => places.get(a)! - places.get(b)!)
  }
}

// Each of some thousand Node processes would read the machine's own CAs at its start, which takes longer than
// all else that Node does there (0.08 s of a processor); what a test trusts, it says.
delete process.env['NODE_EXTRA_CA_CERTS']
// Container images often set this. Every Python process would then compile the client again (0.17 CPU s), and
// the test packages too, which are installed without bytecode.
delete process.env['PYTHONDONTWRITEBYTECODE']
// Without keys, the AWS credential chain would use this machine's role, or ask its metadata service for one.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
Object.assign(process.env, {
  AWS_EC2_METADATA_DISABLED: 'true', AWS_CONFIG_FILE: '/dev/null', AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
})
// A version manager's shim, such as pyenv's, costs as much CPU as the start of the Python behind it.
const python = spawnSync('python3', ['-c', 'import sys; print(sys.executable)'], { encoding: 'utf8' })
const path = (process.env['PATH'] ?? '').split(delimiter)
const pythonDir = python.status === 0 ? dirname(python.stdout.trim()) : null
const shimsAt = path.findIndex((folder) => folder.endsWith('/shims'))
if (pythonDir !== null && shimsAt >= 0 && !path.includes(pythonDir)) {
  process.env['PATH'] = path.toSpliced(shimsAt, 0, pythonDir).join(delimiter)
}

/** Quick files share their workers, which saves starting one for each. A mocked module needs a new worker. */
function projectOf(file: string): string {
  // Framework tests expect no finding, and another file's load would make a rank a straggler.
  if (file.includes('.alone.') || /^test\/frameworks\/(?!preempted)/.test(file)) return 'alone'
  // Each of these files runs five jobs at a time.
  if (file.startsWith('test/gpu/')) return 'gpu'
  const isShared = tierOf(file) === 'quick' && !readFileSync(join(ROOT, file), 'utf8').includes('vi.mock(')
  return isShared ? 'shared' : 'isolated'
}

// Four files at a time: real processes wait more than they work. Every test has directories, ports and hosts
// of its own, and none asserts a time that another one's work could stretch.
const together = { maxWorkers: 4, sequence: { groupOrder: 1 } }
const PROJECTS = {
  isolated: together,
  shared: { ...together, isolate: false, setupFiles: 'test/setup/shared-worker.ts' },
  alone: {
    maxWorkers: 1, sequence: { groupOrder: 2 }, globalSetup: isAfterQuick ? 'test/setup/ahead.ts' : [],
  },
  gpu: { maxWorkers: 2, sequence: { groupOrder: 3 } },
}

const SEEDED = join(ROOT, 'test/setup/fast-check.ts')
const seededProperties: Plugin = {
  name: 'seeded-properties',
  enforce: 'pre',
  resolveId: (source, importer) => (source === 'fast-check' && importer !== SEEDED ? SEEDED : null),
}

export default defineConfig({
  plugins: [seededProperties],
  test: {
    sequence: { sequencer: SlowFirst },
    tags: TIERS.slice(1).map((name) => includes(tier, name) ? { name } : { name, skip: true }),
    // Limits that only a hang reaches, on a busy machine too. Hooks may install a framework or a server.
    testTimeout: { quick: 60_000, long: 600_000, full: 1_800_000 }[tier],
    hookTimeout: tier === 'quick' ? 60_000 : 1_800_000,
    expect: { poll: { timeout: 60_000 } },
    projects: Object.entries(PROJECTS).map(([name, options]) => ({
      extends: true, test: { ...options, name, include: files.filter((file) => projectOf(file) === name) },
    })),
  },
})
