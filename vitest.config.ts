import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { defineConfig, type Plugin } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { buildFor } from './test/setup/built.js'
import { usePrivateTmpdir } from './test/setup/cleanup.js'
import { LISTED } from './test/setup/end-to-end.js'
import { currentTier, isQuick, ROOT, testFiles } from './test/setup/tiers.js'

usePrivateTmpdir()

const tier = currentTier()
const files = testFiles().filter((file) => tier !== 'quick' || isQuick(file))

/** A slow file that started last would leave the other workers idle. */
class SlowFirst extends BaseSequencer {
  override async sort(specs: TestSpecification[]): Promise<TestSpecification[]> {
    await buildFor(specs.map(({ moduleId }) => moduleId))
    const listed = new Map(LISTED.map(({ file, cpuSeconds }) => [join(ROOT, file), cpuSeconds]))
    // A worker is reused only if the next file shares workers too.
    const costOf = ({ project, moduleId }: TestSpecification): number =>
      project.name === 'shared' ? -1 : listed.get(moduleId) ?? 0
    return (await super.sort(specs)).sort((a, b) => costOf(b) - costOf(a))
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
// With this machine's login, `--backend wandb` would send a test's run to W&B. Jobs get their own HOME.
const WANDB_LOGIN = /^(WANDB_(API_KEY|IDENTITY_TOKEN_FILE|BASE_URL|CONFIG_DIR)|NETRC)$/
for (const name of Object.keys(process.env)) if (WANDB_LOGIN.test(name)) delete process.env[name]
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
  if (file.includes('.alone.')) return 'alone'
  const isShared = isQuick(file) && !readFileSync(join(ROOT, file), 'utf8').includes('vi.mock(')
  return isShared ? 'shared' : 'isolated'
}

// More workers than cores, because real processes also wait. Every test has directories, ports and hosts
// of its own, and none asserts a time that another one's work could stretch.
const together = { maxWorkers: tier === 'quick' ? 3 : 4, sequence: { groupOrder: 1 } }
const PROJECTS = {
  isolated: together,
  shared: { ...together, isolate: false, setupFiles: 'test/setup/shared-worker.ts' },
  alone: { maxWorkers: 1, sequence: { groupOrder: 2 } },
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
    setupFiles: ['test/setup/each-file.ts', process.env['RANKZERO_TEST_SETUP'] ?? []].flat(),
    // Limits that only a hang reaches, on a busy machine too. Hooks may install a framework or a server.
    testTimeout: { quick: 60_000, long: 600_000, full: 1_800_000 }[tier],
    hookTimeout: tier === 'quick' ? 60_000 : 1_800_000,
    expect: { poll: { timeout: 60_000 } },
    projects: Object.entries(PROJECTS).map(([name, options]) => ({
      extends: true, test: { ...options, name, include: files.filter((file) => projectOf(file) === name) },
    })),
  },
})
