/** `rankzero demo` as a new user has it: from what npm ships, in a project without a checkout. */
import { execFileSync } from 'node:child_process'
import {
  cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync,
} from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Place } from '../scenario/harness.ts'

const ROOT = resolve(import.meta.dirname, '../..')
let place: Place
let cli: string

/** What pnpm makes of the package: its dependencies are links. They and compiled parts are those of here. */
function install(project: string): string {
  const own = join(project, 'node_modules', 'rankzero')
  mkdirSync(own, { recursive: true })
  const env = { ...process.env, npm_config_update_notifier: 'false' }
  const pack = ['pack', '--ignore-scripts', '--pack-destination', project, ROOT]
  execFileSync('npm', pack, { env, stdio: 'pipe' })
  const tarball = readdirSync(project).find((name) => name.endsWith('.tgz'))!
  execFileSync('tar', ['-xzf', join(project, tarball), '-C', own, '--strip-components=1'])
  const { dependencies } = JSON.parse(readFileSync(join(own, 'package.json'), 'utf8')) as
    { dependencies: Record<string, string> }
  for (const name of Object.keys(dependencies)) {
    const link = join(project, 'node_modules', name)
    mkdirSync(dirname(link), { recursive: true })
    symlinkSync(join(ROOT, 'node_modules', name), link)
  }
  symlinkSync(join(ROOT, 'native/build'), join(own, 'native/build'))
  return join(own, 'dist/cli/main.js')
}

beforeAll(() => {
  place = new Place({ RANKZERO_DIR: undefined })
  cli = install(join(place.root, 'project'))
})
afterAll(() => place.dispose())

const rankzero = (args: string[], env: NodeJS.ProcessEnv = {}) =>
  place.run([process.execPath, cli, ...args], env, join(place.root, 'project'))

describe('demo', () => {
  test('its trainer needs Node and rankzero alone: a wheel has no node_modules', async () => {
    const copy = join(place.root, 'wheel')
    mkdirSync(copy)
    for (const name of ['dist', 'examples', 'package.json']) {
      cpSync(join(dirname(cli), '../..', name), join(copy, name), { recursive: true })
    }
    expect(existsSync(join(copy, 'node_modules'))).toBe(false)
    const trainer = [process.execPath, join(copy, 'examples/digits/train.js'), '--epochs', '1']
    const { code, stderr } = await place.run(trainer, { RANKZERO_CLI: cli })
    expect(code, stderr).toBe(0)
  })

  test('trains without a checkout, and says where the files are and what to type next', async () => {
    const { code, stdout, stderr } = await rankzero(['demo', '--nproc', '2'])
    expect(code, stderr).toBe(0)
    const dir = join(place.root, 'project', 'rankzero')
    expect(stdout).toMatch(/^ {2}train\/loss +\d+ /m)
    expect(stdout).toMatch(/^ {2}points +([\d,]+) logged, \1 merged, 0 lost$/m)
    expect(stdout).toMatch(/^ {2}status +finished, 2 ranks$/m)
    expect(stdout).not.toContain('finding')
    expect(stdout).toContain(`  run directory  ${dir}/`)
    const next = /^ {2}next steps +npx rankzero ui\n +npx rankzero (status \S+)$/m.exec(stdout)![1]!
    expect((await rankzero(next.split(' '))).stdout).toMatch(/state +ended, finished/)
  })

  test('--fault crash shows the rank that failed first', async () => {
    const { code, stdout } = await rankzero(['demo', '--nproc', '2', '--fault', 'crash'])
    expect(code).toBe(1)
    expect(stdout).toMatch(/^ {2}finding +Rank 1 .*shard-0007\.tar is truncated/m)
  })

  test('names a run elsewhere by its directory, and ends with the status of the run', async () => {
    const fail = join(place.root, 'fail.cjs')
    writeFileSync(fail, "if (/train\\.js$/.test(process.argv[1])) process.exit(7)\n")
    const dir = join(place.root, 'else where')
    const done = await rankzero(['demo', '--nproc', '1', '--dir', dir], { NODE_OPTIONS: `--require=${fail}` })
    expect(done.code, done.stderr).toBe(7)
    expect(done.stdout).toMatch(/^ {2}status +failed$/m)
    expect(done.stdout).toContain(`npx rankzero status '${dir}/`)
  })

  test.each([
    [['--nproc', '0'], "--nproc is '0'", 'from 1 to 16'],
    [['--nproc', '17'], "--nproc is '17'", 'from 1 to 16'],
    [['--dir', '/proc/nowhere'], '/proc/nowhere is not writable', 'rankzero demo --dir DIRECTORY'],
  ])('%j is refused before anything starts', async (args, what, remedy) => {
    const { code, stdout, stderr } = await rankzero(['demo', ...args])
    expect([code, stdout]).toEqual([2, ''])
    expect(stderr).toContain(`rankzero: ${what}`)
    expect(stderr).toContain(remedy)
  })

  test('says that there is no room', async () => {
    const small = mkdtempSync('/dev/shm/rz-demo-')
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'rz', small])
    try {
      const { code, stderr } = await rankzero(['demo', '--dir', small])
      expect(code).toBe(2)
      expect(stderr).toContain(`rankzero: ${small} has only 1 MiB left, and the run needs 16 MiB`)
    } finally {
      execFileSync('umount', ['-l', small])
      rmSync(small, { recursive: true, force: true })
    }
  })
})
