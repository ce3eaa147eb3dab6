/**
 * Provides what `npm run test:long` needs beyond `npm install`: launchers by apt, Python parts in `.cache` of
 * the checkout. Without anything to do it is over in a second. Where it may not install system packages (it
 * is not root, or not on Debian) it says what to install, and ends with 1.
 * What the commands print is in `.cache/provision.log`.
 */
import {
  accessSync, constants, existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, symlinkSync,
  writeFileSync,
} from 'node:fs'
import { arch } from 'node:os'
import { join } from 'node:path'
import { installPython, missingPythons, pythonOf } from './pythons.js'
import { relocate } from './relocate.js'
import {
  CACHE, INSTALLED, JUPYTER_LIST, jupyterFolder, LISTS, PYTHON_VERSION, stamp, VENV,
} from './stamps.js'
import { keyOf, makeSteps } from './steps.js'

const here = import.meta.dirname
const python = join(VENV, 'bin/python')
const APT_MS = 300_000
/** 40 s by themselves; five minutes were seen beside twenty other processes. */
const PIP_MS = 900_000
const HOROVOD_MS = 1_200_000

/** A command, or a file, and the Debian package that has it. */
const SYSTEM = {
  'mpirun.openmpi': 'openmpi-bin', 'mpicc.openmpi': 'libopenmpi-dev', 'mpirun.mpich': 'mpich',
  'slurmctld': 'slurmctld', 'slurmd': 'slurmd', 'srun': 'slurm-client', 'munged': 'munge',
  'tinyproxy': 'tinyproxy', 'squid': 'squid-openssl', 'etcd': 'etcd-server',
  'chromium': 'chromium', 'ip': 'iproute2', 'iptables': 'iptables', 'nsenter': 'util-linux', 'ps': 'procps',
  'gcc': 'gcc', 'g++': 'g++', 'make': 'make', 'readelf': 'binutils', 'python3': 'python3',
  'cmake': 'cmake', 'rsync': 'rsync', 'rclone': 'rclone', '/usr/bin/ipython3': 'ipython3', 'nginx': 'nginx',
  'fusermount3': 'fuse3', 'strace': 'strace', 'firefox-esr': 'firefox-esr',
}

function onPath(command) {
  const folders = ['', ...(process.env.PATH ?? '').split(':'), '/usr/sbin', '/sbin']
  return folders.some((folder) => {
    try {
      accessSync(join(folder || '/', command), constants.X_OK)
      return true
    } catch {
      return false
    }
  })
}

function missingPackages() {
  const missing = Object.entries(SYSTEM).filter(([command]) => !onPath(command)).map(([, name]) => name)
  return [...new Set(missing)]
}

// --- doing things, with their time and their output on record

const { run, step, whole } = makeSteps('provision', join(CACHE, 'provision.log'))

const apt = (packages) => step(`apt: ${packages.join(' ')}`, async () => {
  const env = { DEBIAN_FRONTEND: 'noninteractive' }
  await run('apt-get', ['update', '-q'], APT_MS, { env })
  await run('apt-get', ['install', '-q', '-y', '--no-install-recommends', ...packages], APT_MS, { env })
})

const pythonParts = () => step('Python parts (torch and others)', async () => {
  if (!existsSync(join(VENV, `lib/python${PYTHON_VERSION}`))) {
    await run(pythonOf(PYTHON_VERSION), ['-m', 'venv', '--clear', VENV], PIP_MS)
  }
  // Most of what pip would compile is never imported.
  const pip = ['-m', 'pip', 'install', '--disable-pip-version-check', '--no-deps', '--no-compile']
  await run(python, [...pip, ...LISTS.flatMap((path) => ['-r', path])], PIP_MS)
})

/** For tests that install as users do; they ask no index. */
const wheels = () => step('wheels of what pip installs with rankzero', async () => {
  const pip = ['-m', 'pip', 'download', '--disable-pip-version-check', '--no-deps']
  await run(python, [...pip, '--dest', join(CACHE, 'pypi'), '-r', INSTALLED], PIP_MS)
})

const jupyter = (folder) => step('Jupyter and jupyter-server-proxy', async () => {
  const pip = ['-m', 'pip', 'install', '--disable-pip-version-check', '--no-deps', '--no-compile']
  rmSync(`${folder}.part`, { recursive: true, force: true })
  await run(python, [...pip, '--target', `${folder}.part`, '-r', JUPYTER_LIST], PIP_MS)
  renameSync(`${folder}.part`, folder)
})

const stubs = () => step('stubs for the CUDA libraries', async () => {
  await run(python, [join(here, 'cuda_stubs.py')], PIP_MS)
  await run(python, [join(here, 'gloo_exit.py')], PIP_MS)
  // It loads; and what four ranks import at once is compiled by now.
  const used = 'torch._dynamo, torch.distributed.run, mlflow.artifacts, lightning, transformers.trainer'
  await run(python, ['-c', `import ${used}`], PIP_MS, { env: { PYTHONDONTWRITEBYTECODE: '' } })
})

const horovod = (folder) => step('Horovod', async () => {
  const built = () => existsSync(folder) && readdirSync(folder).find((name) => name.endsWith('.whl'))
  if (!built()) await run(join(here, 'horovod.sh'), [VENV, folder], HOROVOD_MS)
  await run(python, ['-m', 'pip', 'install', '--no-deps', '--force-reinstall', join(folder, built())], PIP_MS)
})

/** mpi4py's wheel asks for MPICH by the name of its ABI, which Debian has under another. */
function linkMpich() {
  const folder = join(CACHE, 'mpich')
  const triplet = { x64: 'x86_64-linux-gnu', arm64: 'aarch64-linux-gnu' }[arch()]
  mkdirSync(folder, { recursive: true })
  rmSync(join(folder, 'libmpi.so.12'), { force: true })
  symlinkSync(`/usr/lib/${triplet}/libmpich.so.12`, join(folder, 'libmpi.so.12'))
}

const pythons = () => step('Python versions', async () => {
  for (const version of missingPythons()) await installPython(version, run)
})

async function provide(packages) {
  await Promise.all([packages.length > 0 && apt(packages), pythons().then(pythonParts)])
  await Promise.all([stubs(), wheels()])
  linkMpich()
  relocate(join(VENV, 'bin'))
  const torch = readFileSync(LISTS[0], 'utf8').match(/^torch==.*$/m)[0]
  await horovod(join(CACHE, 'wheels', keyOf([join(here, 'horovod.sh')], `${torch} ${PYTHON_VERSION}`)))
  relocate(join(VENV, 'bin'))
  writeFileSync(stamp(), `${new Date().toISOString()}\n`)
}

// --- the whole

const packages = missingPackages()
const isProvided = packages.length === 0 && missingPythons().length === 0 && existsSync(stamp())
if (isProvided && existsSync(jupyterFolder())) process.exit(0)

if (packages.length && !(process.getuid?.() === 0 && existsSync('/etc/debian_version'))) {
  console.error([
    `The tests with real launchers need these, by their names in Debian 12: ${packages.join(' ')}`,
    'Only root on Debian gets them installed from here. Install them and run `npm run test:long` again;',
    '`npm test` needs none of them.',
  ].join('\n'))
  process.exit(1)
}
await whole(async () => {
  if (!isProvided) await provide(packages)
  if (!existsSync(jupyterFolder())) await jupyter(jupyterFolder())
})
