import { spawnSync } from 'node:child_process'
import { delimiter, dirname } from 'node:path'
import { configDefaults, defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { stateFingerprint } from './lib/derived/fingerprint-plugin.js'
import { buildFor } from './test/setup/built.js'

/**
 * What needs launchers, namespaces or the Python parts of .cache: it waits for provision.js. `npm test` leaves
 * out this list and the next two, and `npm run test:long` runs them.
 */
const LAB = [
  'test/launchers/*.test.ts', 'test/**/*.lab.test.ts', 'test/bounds/network.test.ts',
  'test/comet/dropin.test.ts', 'test/drill/tools.test.ts',
  'test/python/{children,package,scenario,values}.test.ts',
  'test/scenario/{doctor,failover,nodes*}.test.ts', 'test/security/secrets.test.ts',
  'test/setup/{netns,relocate}.test.ts',
]
/** Who waits for a disk that hangs cannot be looked at in /proc, which others' tests do. */
const ALONE = ['test/bounds/disk*.test.ts']
/** What runs many processes or inputs, for minutes. */
const LONG = [
  'test/{bounds,fuzz,power,scenario,sim}/*.test.ts', 'test/bench/run.test.ts', 'test/lock/place.test.ts',
  'test/comet/{assets,backend,calls,collisions,doctor,faults,kills,limits,network}.test.ts',
  'test/{agent,journal}/{damage,process,removed}.test.ts', 'test/python/{journal,together}.test.ts',
  'test/{cli,launch}/{console,written}.test.ts', 'test/security/{crowd,keys}.test.ts',
  'test/python/{dropin-artifacts,reading,road,stand-ins,twins}.test.ts', 'test/comet/{http,restart}.test.ts',
  'test/{agent/agent,backend/page,indexer/sync,launch/supervise,ledger/unlocked,logger/process}.test.ts',
  'test/{cli/demo,cli/manage,relay/relay,ui/run-lines}.test.ts',
]
/** What takes more of them, and is looked at by hand: `npm run scale`. */
const SCALE = ['**/*.scale.test.ts']

/** Each framework in its newest and its oldest version: `npm run frameworks`. */
const FRAMEWORKS = ['test/frameworks/*.test.ts']

/** Trackers at full size, with servers that are killed, refuse and hang: `npm run trackers`. */
const TRACKERS = ['test/trackers/*.test.ts']

/** Slow runs of real frameworks, examples and fault drills that do not fit into CI: `npm run acceptance`. */
const ACCEPTANCE = [
  'test/python/{device,frameworks,notebook,rewinds}.lab.test.ts',
  'test/launchers/{examples,kubernetes}.test.ts',
  'test/comet/{archive.lab,limits,network,versions.lab}.test.ts', 'test/sim/mutations.test.ts',
  'test/drill/drills.lab.test.ts', 'test/comet/{faults,offline,proxies}.lab.test.ts',
  'test/pypi/installed.lab.test.ts', 'test/launchers/{events,pods,preempted}.test.ts',
  'test/comet/{assets,calls,collisions,doctor,faults,kills,names.lab,sdk.lab}.test.ts',
  'test/scenario/{full-disk.lab,long-replay,moved,network-disk,tasks}.test.ts',
  'test/artifact/{dcp,hosts,sharing}.lab.test.ts', 'test/bounds/{head,network}.test.ts',
  'test/{bench/run,drill/tools,python/children,security/crowd}.test.ts',
  'test/scenario/{container.lab,exit.lab,leaving,nodes-torchrun,places,runs}.test.ts',
  'test/power/{aside,commands,ledger-damage,small-damage}.test.ts', 'test/comet/{http,restart}.test.ts',
  'test/{agent/removed,backend/wandb.lab,lock/place,python/mlflow.lab,scenario/road,ui/export.lab}.test.ts',
]
/** CI runs some cases of these files, and `npm run acceptance` all of them (test/setup/suite.ts). */
const PARTLY_IN_CI = [
  'test/launchers/{ddp,jobs}.test.ts', 'test/backend/mlflow.lab.test.ts',
  'test/{fuzz/fuzz,sim/sim}.test.ts', 'test/scenario/nodes.test.ts',
  'test/{cli,launch}/console.test.ts',
]

/** Real Slurm and Ray jobs that are requeued and lose workers: `npm run clusters`. */
const CLUSTERS = ['test/clusters/*.test.ts']

/** PyTorch jobs with injected faults: `npm run diagnosis`. */
const DIAGNOSIS = ['test/diagnosis/*.jobs.test.ts']

/**
 * They take minutes: one that began last would keep us waiting for it alone. The first of them need nothing
 * of provision.js, which is at work on a fresh machine.
 */
const FIRST = [
  'sim/sim', 'fuzz/', 'sim/mutations', 'scenario/deaths', 'drill/drills', 'launchers/ddp', 'launchers/events',
  'launchers/pods',
  'scenario/nodes-torchrun', 'launchers/jobs', 'scenario/nodes', 'launchers/examples', 'scenario/tasks',
  'comet/network', 'comet/faults.test', 'scenario/', 'comet/proxies', 'python/scenario', 'power/power',
]

/**
 * `quick` is `npm test`, `long` is what that leaves out, `frameworks`, `trackers`, `clusters` and
 * `diagnosis` are alone; by hand, vitest has all else.
 */
const part = process.env['RANKZERO_TESTS']
const not = [
  ...configDefaults.exclude, ...process.env['RANKZERO_TEST_SCALE'] ? [] : SCALE,
  ...part === 'long' ? ACCEPTANCE : [],
]

class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    await buildFor(files.map(({ moduleId }) => moduleId))
    const place = ({ moduleId }: TestSpecification): number => {
      const at = FIRST.findIndex((name) => moduleId.includes(`/test/${name}`))
      return at < 0 ? FIRST.length : at
    }
    return (await super.sort(files)).sort((a, b) => place(a) - place(b))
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

// Four files at a time: real processes wait more than they work. Every test has directories, ports and hosts
// of its own, and none asserts a time that another one's work could stretch.
const together = { maxWorkers: 4, sequence: { groupOrder: 2 } }

export default defineConfig({
  plugins: [stateFingerprint],
  test: {
    sequence: { sequencer: LongFirst },
    // Limits that only a hang reaches, on a busy machine too.
    testTimeout: 300_000,
    hookTimeout: 300_000,
    expect: { poll: { timeout: 60_000 } },
    projects: part === 'trackers' ? [
      // One at a time: a server and a job of full size need the machine.
      {
        extends: true,
        test: {
          name: 'trackers', include: TRACKERS, maxWorkers: 1, setupFiles: 'test/setup/lab.ts',
          testTimeout: 900_000, hookTimeout: 900_000,
        },
      },
    ] : part === 'acceptance' ? [
      {
        extends: true,
        test: {
          ...together, name: 'acceptance', include: [...ACCEPTANCE, ...PARTLY_IN_CI],
          setupFiles: 'test/setup/lab.ts',
        },
      },
    ] : part === 'clusters' ? [
      {
        extends: true,
        test: {
          name: 'clusters', include: CLUSTERS, maxWorkers: 1, setupFiles: 'test/setup/lab.ts',
          testTimeout: 900_000, hookTimeout: 1_800_000,
        },
      },
    ] : part === 'diagnosis' ? [
      // One at a time: the ranks of another job would be noise in the step times.
      {
        extends: true,
        test: { name: 'diagnosis', include: DIAGNOSIS, maxWorkers: 1, setupFiles: 'test/setup/lab.ts' },
      },
    ] : part === 'frameworks' ? [
      // One at a time: each has four ranks, which import more than any other test; some are compiled first.
      {
        extends: true,
        test: {
          name: 'frameworks', include: FRAMEWORKS, maxWorkers: 1,
          testTimeout: 900_000, hookTimeout: 1_800_000,
        },
      },
    ] : [
      {
        extends: true,
        test: {
          ...together, name: 'core', include: part === 'long' ? LONG : ['test/**/*.test.ts'],
          exclude: [
            ...not, ...LAB, ...ALONE, ...FRAMEWORKS, ...TRACKERS, ...CLUSTERS, ...DIAGNOSIS,
            ...part === 'quick' ? LONG : [],
          ],
        },
      },
      ...part === 'quick' ? [] : [
        // At first, when provision.js has work for both cores.
        {
          extends: true as const,
          test: { name: 'alone', include: ALONE, maxWorkers: 1, sequence: { groupOrder: 1 } },
        },
        {
          extends: true as const,
          test: { ...together, name: 'lab', include: LAB, exclude: not, setupFiles: 'test/setup/lab.ts' },
        },
      ],
    ],
  },
})
