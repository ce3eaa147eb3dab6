/**
 * README and guide cannot lie: what their console blocks show is typed for real, in a scratch project with
 * the wheel and the npm package installed, and what comes out must have the shape that is shown.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { pendingDirs, shmDir } from '../lib/journal/index.ts'
import * as limits from './reference/limits.ts'
import { API_KEY } from './comet/kit.ts'
import { spawnStandIn, type Spawned } from './comet/process.ts'
import { makeProject } from './packages/npm.ts'
import { BIN, WheelPlace } from './packages/wheel.ts'
import { blocksOf, commandsOf, expectShown, FILE_NAME, matches, shapeOf } from './pages.ts'
import type { Place } from './scenario/harness.ts'

const ROOT = join(import.meta.dirname, '..')
const fromRoot = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

/** In the order in which they are typed: each goes on where the one before has left the project. */
const PAGES = [
  'README.md', ...['results', 'first-run', 'launchers', 'nodes', 'failures']
    .map((name) => `docs/guide/${name}.md`),
]

const blocks = PAGES.flatMap(blocksOf)
const prose = PAGES.map(fromRoot).join('\n').replace(/^```.*\n[^]*?^```$/gm, '').replace(/\s+/g, ' ')

/** What continuous integration itself has done before this test runs; once is enough. */
const isInstall = (command: string): boolean =>
  /^((npm|pip) install\b.*|npm test|python3 -m venv \.venv|\. \.venv\/bin\/activate)$/.test(command)
const withoutInstall = (command: string): string =>
  command.split(' && ').filter((part) => !isInstall(part)).join(' && ')

/** Commands start in a second, and in many on a machine that is shared. */
const TYPING_MS_MAX = 300_000

// --- the machine of a new user

let place: Place
let project: string
/** In place of Comet's own. */
let comet: Spawned

beforeAll(async () => {
  comet = await spawnStandIn()
  const ofNpm = Object.keys(process.env).filter((name) => /^(npm_|INIT_CWD|NO_COLOR|FORCE_COLOR)/i.test(name))
  const cleared = [...ofNpm, 'RANKZERO_DIR', 'RANKZERO_LOCK_DIR'].map((name) => [name, undefined])
  place = new WheelPlace({
    ...Object.fromEntries(cleared), npm_config_update_notifier: 'false',
    COMET_URL_OVERRIDE: `${comet.url}/clientlib/`, COMET_API_KEY: API_KEY, COMET_WORKSPACE: 'ws',
  })
  project = join(place.root, 'first')
  mkdirSync(project)
  makeProject(project)
  for (const { language, text } of blocks) {
    const name = FILE_NAME.exec(text)?.[1]
    if (name !== undefined && ['js', 'ts', 'py'].includes(language)) writeFileSync(join(project, name), text)
  }
})

afterAll(async () => {
  place.dispose()
  await comet.close()
})

/** Types the commands of a block into one shell; each one's output and exit status. */
async function type(commands: readonly string[]): Promise<{ output: string; status: number }[]> {
  // Runs of its own, so that `latest` is the reader's.
  const isDemo = commands.some((command) => /rankzero demo$|^node (train|launch)\.mts$/.test(command))
  const script = commands.map((command) => `${command}\nprintf '\\n@@ %s\\n' $?\n`).join('')
  const env = {
    // As after `source bin/activate`.
    PATH: `${BIN}:${process.env['PATH']}`,
    ...isDemo ? { RANKZERO_DIR: join(place.root, 'demo') } : {},
  }
  const shell = ['/bin/bash', '-c', `exec 2>&1\n${script}`]
  const { stdout } = await place.run(shell, env, project)
  const parts = stdout.split(/\n@@ (\d+)\n/)
  return commands.map((_, at) => ({ output: parts[2 * at] ?? '', status: Number(parts[2 * at + 1] ?? -1) }))
}

describe('what README and guide show is what comes out', () => {
  test('every block is a console, a file or a picture', () => {
    const begins: Record<string, RegExp> = {
      console: /^\$ /, js: FILE_NAME, ts: FILE_NAME, py: FILE_NAME, text: /^/,
    }
    expect(blocks.filter(({ language, text }) => !begins[language]?.test(text))).toEqual([])
    expect(PAGES.map(fromRoot).join('').split('```').length - 1).toBe(2 * blocks.length)
  })

  test('what is not typed here, continuous integration does', () => {
    expect(fromRoot('.ci/run')).toMatch(/as-user demo[^]*as-user tests/)
    const [demo, tests] = fromRoot('README.md').match(/^\$ .*/gm) ?? []
    expect(demo).toMatch(/ && rankzero demo$/)
    expect(tests).toMatch(/ && npm test$/)
  })

  for (const { page, line, text } of blocks.filter(({ language }) => language === 'console')) {
    const typed = commandsOf(text).map((one) => ({ ...one, command: withoutInstall(one.command) }))
      .filter(({ command }) => command !== '')
    test(`${page}:${line}: ${typed[0]?.command ?? 'installing'}`, async () => {
      const results = await type(typed.map(({ command }) => command))
      for (const [at, { command, shown }] of typed.entries()) {
        const { output, status } = results[at]!
        expectShown({ command, shown }, output)
        expect(status, command).toBe(0)
      }
    }, TYPING_MS_MAX)
  }
})

describe('what README and guide say is what the code says', () => {
  const seconds = (ms: number): string => `${ms / 1000} s`
  const [MiB, GiB] = [2 ** 20, 2 ** 30]
  const phrases = [
    `${limits.RING_BYTES / MiB} MiB in shared memory`,
    `${limits.OVERFLOW_CAP_BYTES / MiB} MiB in overflow files`,
    `${limits.SPOOL_CAP_BYTES / GiB} GiB in its spool`,
    `waits at most ${seconds(limits.EXIT_TIMEOUT_MS)} (\`--exit-timeout\`) after your command`,
    `waits for them once, for at most ${seconds(limits.ID_WAIT_MS)}`,
    `normally the last ${limits.DRAIN_INTERVAL_MS} ms, or up to ${seconds(limits.FLUSH_MS_MAX)} in`,
    `adds up to ${seconds(limits.NETWORK_COMMIT_MS)}`,
    `warns after ${seconds(limits.HEAD_WARNING_MS)}`,
    `keep their data and warn after ${seconds(limits.HEAD_WARNING_MS)}`,
    `SIGTERM and, ${seconds(limits.STOP_GRACE_MS)} later, SIGKILL`,
  ]

  test.each(phrases)('%s', (phrase) => { expect(prose).toContain(phrase) })

  test('no other number with a unit is in it', () => {
    const rest = phrases.reduce((text, phrase) => text.replaceAll(phrase, ''), prose)
    expect(rest.match(/\d+ (s|ms|[KMG]iB|[KMG]B)\b/g)).toBeNull()
    expect(limits.DRAIN_INTERVAL_MS + limits.COMMIT_INTERVAL_MS).toBeLessThan(250)
  })

  test('the reference states how long a pod searches for its job', () => {
    expect(fromRoot('docs/reference/ranks.md')).toContain(`searches for ${seconds(limits.JOIN_TIMEOUT_MS)}`)
  })

  test('the Node version is that of package.json', () => {
    const { engines } = JSON.parse(fromRoot('package.json'))
    expect(`>=${/Node ([\d.]+) or newer/.exec(prose)?.[1]}`).toBe(engines.node)
  })

  test('variables and places are those of the settings', () => {
    const settings = fromRoot('docs/reference/settings.md')
    const variables = prose.match(/RANKZERO_[A-Z_]+/g) ?? []
    expect(variables.filter((name) => !settings.includes(`\`${name}\``))).toEqual([])
    for (const path of ['./rankzero', '~/.rankzero/locks']) expect(settings).toContain(`default: ${path} |`)
    expect(shmDir({})).toBe(`/dev/shm/rankzero-${process.getuid?.()}`)
    expect(pendingDirs('./rankzero').map((path) => path.replace(/^.*rankzero\/(?=\.?pending)/, '')))
      .toEqual(['.pending', 'pending'])
  })

  test('options are those of the commands', async () => {
    const commands = ['run', 'status', 'export', 'audit', 'sync', 'doctor', 'console', 'drill', 'compare']
    const helps = await Promise.all(commands.map((command) => place.run([command, '--help'])))
    const ofPyTorch = '--rdzv-id --dist-url '
    const known = helps.map(({ stdout }) => stdout).join('') + ofPyTorch
    // What follows -- is the launcher's.
    const named = [...prose.matchAll(/`[^`]*`/g)].map(([code]) => code.split(' -- ')[0]!)
      .flatMap((code) => code.match(/--[a-z-]+/g) ?? [])
    expect(named.length).toBeGreaterThan(3)
    expect(named.filter((option) => !new RegExp(`${option}[ ,\n]`).test(known))).toEqual([])
  })
})

describe('the comparison can complain', () => {
  test.each([
    ['2 points lost', '0 points lost'],
    ['ranks 1 of 2', 'ranks 2 of 2'],
    ['exit status 1', 'exit status 0'],
    ['a 1 b', 'a 1 c'],
    ['one\ntwo', 'one'],
    ['', 'one'],
  ])('%j is not %j', (output, shown) => { expect(matches(shapeOf(output), shapeOf(shown))).toBe(false) })

  test.each([
    ['took 900 ms\nx\ny', 'took 1.7 s\n…'],
    ['rank   0  on /a/b (pid 77)', 'rank 3 on /home/ada (pid 5)'],
    ['{"value":0.5,"max":1}', '{"value":0.016,…}'],
  ])('%j has the shape of %j', (output, shown) => {
    expect(matches(shapeOf(output), shapeOf(shown))).toBe(true)
  })
})
