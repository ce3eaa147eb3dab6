/**
 * A Python environment for each list in requirements/: `lightning-newest.txt`, `lightning-oldest.txt` …
 * It lies beside `.cache/venv`, whose packages it sees, and has only what the list names. So a list is whole:
 * no dependencies are looked for. Lists with a torch of their own get stubs for its CUDA libraries.
 * A list with a line such as `# python 3.11` gets that interpreter, and none of the shared packages.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pythonOf } from '../setup/pythons.js'
import { CACHE, PYTHON_VERSION, VENV } from '../setup/stamps.js'
import { keyOf, makeSteps } from '../setup/steps.js'
import { exclusive } from '../setup/exclusive.ts'
import { sized } from '../setup/tier.ts'

export type Age = 'newest' | 'oldest'

/** The versions of each library that the running tier tests. */
export const AGES = sized<Age[]>({ long: ['newest'], full: ['newest', 'oldest'] })

const LISTS = join(import.meta.dirname, 'requirements')
const STUBS = join(import.meta.dirname, '../setup/cuda_stubs.py')
const GLOO_EXIT = join(import.meta.dirname, '../setup/gloo_exit.py')
/** What all ranks would otherwise compile, each by itself, at their first start. */
const FIRST_USE: Record<string, string> = {
  accelerate: 'import accelerate.commands.accelerate_cli, torch.distributed.run',
  deepspeed: 'from deepspeed.ops.op_builder.cpu import ShareMemCommBuilder; ShareMemCommBuilder().load()',
  lightning: 'import lightning, torch.distributed.run',
  ray: 'import ray.train.torch',
  transformers: 'import transformers.trainer, torch.distributed.run',
  trl: 'import trl.trainer.sft_trainer, torch.distributed.run',
}
/** More than an installation ever took; this (ms) is for one that hangs. */
const INSTALL_MS = 1_500_000

/** Those of AGES for which the framework has a list. */
export const agesOf = (framework: string): Age[] => {
  const ages = AGES.filter((age) => existsSync(listOf(framework, age)))
  if (ages.length === 0) throw new Error(`${LISTS} has no list for ${framework}`)
  return ages
}

/** Where PyTorch keeps what it has compiled of C++, and finds it again. */
export const extensionsOf = (python: string): NodeJS.ProcessEnv =>
  ({ TORCH_EXTENSIONS_DIR: resolve(python, '../../extensions') })

const listOf = (framework: string, age: Age): string => join(LISTS, `${framework}-${age}.txt`)

/** `lib/python3.14/site-packages` of an environment, which has one Python. */
export function packagesOf(folder: string): string {
  const lib = join(folder, 'lib')
  return join(lib, readdirSync(lib).find((name) => name.startsWith('python'))!, 'site-packages')
}

/** Its Python, once it is installed. A changed list is installed anew. */
export async function environment(framework: string, age: Age): Promise<string> {
  const folder = join(CACHE, 'frameworks', `${framework}-${age}`)
  await exclusive(folder, () => install(framework, age, folder))
  return join(folder, 'bin/python')
}

async function install(framework: string, age: Age, folder: string): Promise<void> {
  const list = listOf(framework, age)
  const python = join(folder, 'bin/python')
  const stamp = join(folder, `complete-${keyOf([list], PYTHON_VERSION)}`)
  if (existsSync(stamp)) return
  const what = `${framework}-${age}`
  const { run, step, whole } = makeSteps('frameworks', join(CACHE, 'frameworks', `${what}.log`))
  await whole(() => step(what, async () => {
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(folder, { recursive: true })
    const own = /^# python (\S+)$/m.exec(readFileSync(list, 'utf8'))?.[1]
    const venv = ['-m', 'venv', ...(own === undefined ? ['--without-pip'] : []), folder]
    await run(pythonOf(own ?? PYTHON_VERSION), venv, INSTALL_MS)
    const packages = packagesOf(folder)
    if (own !== undefined) await run(python, [GLOO_EXIT], INSTALL_MS)
    // Python does not run the .pth files of a directory that is added this way.
    else writeFileSync(join(packages, 'shared.pth'), `${packagesOf(VENV)}\nimport gloo_exit\n`)
    // pip skips the shared packages that have the same version.
    const pip = ['-m', 'pip', 'install', '--disable-pip-version-check', '--no-deps', '--no-compile']
    if (/^[^#\s]/m.test(readFileSync(list, 'utf8'))) await run(python, [...pip, '-r', list], INSTALL_MS)
    if (existsSync(join(packages, 'torch'))) await run(python, [STUBS], INSTALL_MS)
    const env = {
      ...extensionsOf(python), PYTHONDONTWRITEBYTECODE: '', DS_ACCELERATOR: 'cpu',
      PATH: `${resolve(python, '..')}:${process.env['PATH']}`,
    }
    const first = FIRST_USE[framework]
    if (first !== undefined) await run(python, ['-c', first], INSTALL_MS, { env })
    writeFileSync(stamp, '')
  }))
  if (!existsSync(stamp)) throw new Error(`${what} could not be installed: see .cache/frameworks/${what}.log`)
}
