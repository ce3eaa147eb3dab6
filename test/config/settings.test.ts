import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import {
  checkSettings, findSetting, resolveSettings, SETTING_NAMES, withAbsolutePaths, type SettingName,
} from '../../lib/config/index.ts'
import { PATH_VARIABLES } from '../../lib/config/find.ts'
import type { RankzeroError } from '../../lib/base/errors.ts'

const cwd = '/work/here'
const value = (name: SettingName, raw: string) =>
  findSetting(name, { flags: { [name]: raw }, env: {}, cwd }).value

describe('defaults', () => {
  it('are complete and pass the schema', () => {
    const { settings, origins, differences } = resolveSettings({ env: {}, cwd })
    expect(checkSettings(settings)).toEqual(settings)
    expect(Object.keys(settings)).toEqual(SETTING_NAMES)
    expect(settings).toMatchObject({
      project: 'default', name: null, key: null, dir: '/work/here/rankzero', backend: ['local'],
      onCollision: 'fail', onFailure: 'stop', exitTimeoutMs: 10_000, overflowCap: 256 * 2 ** 20,
      sealAfterMs: 10_000,
    })
    expect(new Set(Object.values(origins).map((origin) => origin.from))).toEqual(new Set(['default']))
    expect(differences).toEqual([])
  })
})

describe('precedence', () => {
  const all = {
    code: { project: 'code' }, flags: { project: 'flag' },
    env: { RANKZERO_PROJECT: 'env', COMET_PROJECT_NAME: 'comet' }, cwd,
  }

  it('is code, flags, environment, default', () => {
    expect(findSetting('project', all)).toMatchObject({
      value: 'code', origin: { from: 'code', place: 'init({ project })' },
    })
    expect(findSetting('project', { ...all, code: {} })).toMatchObject({
      value: 'flag', origin: { from: 'flag', place: '--project' },
    })
    expect(findSetting('project', { ...all, code: {}, flags: {} })).toMatchObject({
      value: 'env', origin: { from: 'environment', place: 'RANKZERO_PROJECT' },
    })
  })

  it('puts flags and environment before code below rankzero run, and tells each difference', () => {
    const env = { RANKZERO_RUN: 'r', RANKZERO_KEY: 'theirs' }
    const { settings, differences } = resolveSettings({ code: { key: 'mine', name: 'n' }, env, cwd })
    expect(settings).toMatchObject({ key: 'theirs', name: 'n' })
    expect(differences).toEqual(["key is 'theirs' from RANKZERO_KEY, not 'mine' from init({ key })"])
  })

  it('reads the variables of other trackers where they mean the same', () => {
    expect(findSetting('key', { env: { COMET_EXPERIMENT_KEY: 'k' } })).toMatchObject({
      value: 'k', origin: { place: 'COMET_EXPERIMENT_KEY' },
    })
    expect(findSetting('project', { env: { MLFLOW_EXPERIMENT_NAME: 'm' } }).value).toBe('m')
  })

  it('counts an empty variable as not set', () => {
    const found = findSetting('name', { env: { RANKZERO_NAME: '' } })
    expect(found).toMatchObject({ value: null, origin: { from: 'default' } })
  })
})

describe('values', () => {
  it.each([
    ['overflowCap', '4096', 4096], ['overflowCap', '4MiB', 4194304], ['overflowCap', '4M', 4194304],
    ['overflowCap', '4 MB', 4000000], ['overflowCap', '1.5KiB', 1536], ['overflowCap', '0', 0],
    ['exitTimeoutMs', '0.25', 250], ['exitTimeoutMs', '10s', 10000], ['exitTimeoutMs', '0', 0],
    ['backend', 'local, comet,local', ['local', 'comet']], ['nproc', '8', 8], ['passKeys', 'yes', true],
    ['forwardSignals', '0', false], ['dir', 'runs', '/work/here/runs'], ['dir', '/x/../y', '/y'],
    ['onCollision', 'wait', 'wait'], ['onCollision', ' Wait', 'wait'], ['exitTimeoutMs', ' 10 s', 10000],
    ['exitTimeoutMs', '10 Seconds', 10000], ['exitTimeoutMs', '.5', 500], ['systemMetrics', '5 s', 5000],
    ['cometCalls', '6000 / 60 s', { max: 6000, windowMs: 60_000 }], ['overflowCap', '4  MiB', 4194304],
  ] as const)('%s %j is %j', (name, raw, expected) => expect(value(name, raw)).toEqual(expected))

  it.each([
    ['systemMetrics', 5, 5000], ['systemMetrics', 1, 10_000], ['systemMetrics', 0, 0], ['nproc', 4, 4],
    ['exitTimeoutMs', 2.5, 2500], ['name', 42, '42'], ['cometPoints', 100, 100], ['passKeys', 1, true],
    ['tags', [1, 'b'], ['1', 'b']],
  ] as const)('%s: the number %j is the same in quotes', (name, raw, expected) => {
    const read = (each: unknown) => findSetting(name, { flags: { [name]: each }, env: {}, cwd }).value
    expect(read(raw)).toEqual(expected)
    expect(read(Array.isArray(raw) ? raw.map(String) : String(raw))).toEqual(expected)
  })

  it.each([
    ['overflowCap', '4 apples'], ['overflowCap', '-1'], ['overflowCap', '1e30TiB'], ['exitTimeoutMs', 'soon'],
    ['exitTimeoutMs', '-1'], ['exitTimeoutMs', '99999999'], ['exitTimeoutMs', 'Infinity'], ['nproc', '0'],
    ['nproc', '2.5'], ['nproc', '99999999'], ['passKeys', 'maybe'], ['onCollision', 'explode'],
    ['backend', ' , '], ['name', '   '], ['name', 'two\nlines'], ['key', 'k'.repeat(2000)],
  ] as const)('%s refuses %j with value, place and remedy', (name, raw) => {
    let error: RankzeroError | undefined
    try {
      value(name, raw)
    } catch (thrown) {
      error = thrown as RankzeroError
    }
    expect(error).toMatchObject({ code: 'USAGE', exit: 2 })
    expect(error!.message).toMatch(new RegExp(`^(--[a-z-]+|${name}) is '`))
    expect(error!.message).toContain(raw.slice(0, 100))
    expect(error!.remedy).toContain('default:')
  })

  it('hands an unusable value to onInvalid and lets the next source decide', () => {
    const told: string[] = []
    const found = findSetting('exitTimeoutMs', {
      env: { RANKZERO_EXIT_TIMEOUT: 'soon' }, onInvalid: (error) => told.push(error.message),
    })
    expect(found.value).toBe(10_000)
    expect(told).toEqual(["RANKZERO_EXIT_TIMEOUT is 'soon': not a number of seconds up to 2147483"])
  })

  it('never throws anything but a usage error, whatever the environment holds', async () => {
    await fc.assert(fc.property(fc.constantFrom(...SETTING_NAMES), fc.string(), (name, raw) => {
      try {
        value(name, raw)
      } catch (error) {
        expect((error as RankzeroError).code).toBe('USAGE')
      }
    }))
  })
})

describe('the Python client', () => {
  it('reads the same from the same text', () => {
    const seconds = ['10', ' 10 s', '10 Seconds', '.5', '2.5s', '-1', 'soon', '1e3', '99999999', '5 m', 7]
    const sizes = ['4096', '4 MiB', '4  MB', '1.5k', '4 apples', '', 12]
    const paths = ['/a/../b', '~/x', '~', ' my dir ', '~other/x', '', 5]
    const code = `import json, sys
from rankzero._base import settings
def of(read, raw):
    try: return read(raw)
    except ValueError: return None
wanted = json.loads(sys.argv[1])
print(json.dumps([[of(getattr(settings, name), raw) for raw in all] for name, all in wanted]))`
    const wanted = [['read_seconds', seconds], ['read_bytes', sizes], ['read_path', paths]]
    const done = spawnSync('python3', ['-c', code, JSON.stringify(wanted)], {
      encoding: 'utf8', cwd: '/', env: { ...process.env, PYTHONPATH: resolve('lib/python') },
    })
    expect(done.stderr).toBe('')
    const ours = (name: SettingName, all: readonly unknown[]) => all.map((raw) => {
      let invalid = false
      const onInvalid = (): void => { invalid = true }
      const found = findSetting(name, { flags: { [name]: raw }, env: {}, cwd: '/', onInvalid })
      return invalid ? null : found.value
    })
    expect(JSON.parse(done.stdout)).toEqual(
      [ours('exitTimeoutMs', seconds), ours('overflowCap', sizes), ours('dir', paths)])
  })
})

describe('settings of another process', () => {
  it('are checked as a whole and name the field that is wrong', () => {
    const { settings } = resolveSettings({ env: {}, cwd })
    expect(checkSettings(JSON.parse(JSON.stringify(settings)))).toEqual(settings)
    expect(() => checkSettings({ ...settings, exitTimeoutMs: -1 })).toThrow(/exitTimeoutMs/)
    expect(() => checkSettings({ ...settings, surprise: 1 })).toThrow(/surprise/)
    expect(() => checkSettings(null)).toThrow(/settings/)
  })

  it('hold absolute paths for a process that works elsewhere', () => {
    const env = {
      RANKZERO_DIR: 'runs', RANKZERO_LOCK_DIR: '/l', RANKZERO_CONFIG: 'my file.json', RANKZERO_SHM_DIR: ' ',
      COMET_CONFIG: '~/c', HOME: 'x',
    }
    expect(withAbsolutePaths(env, cwd)).toEqual({
      ...env, RANKZERO_DIR: '/work/here/runs', RANKZERO_CONFIG: '/work/here/my file.json',
      COMET_CONFIG: join(homedir(), 'c'), RANKZERO_WORKDIR: cwd,
    })
    expect(withAbsolutePaths({ RANKZERO_WORKDIR: '/there' }, cwd)).toEqual({ RANKZERO_WORKDIR: '/there' })
  })

  it('are made absolute by the Python client too, by the same variables', () => {
    const file = new URL('../../lib/python/rankzero/_logger/agent.py', import.meta.url)
    const [, names = ''] = /^PATHS = \(([^)]*)\)/m.exec(readFileSync(file, 'utf8')) ?? []
    expect(names.match(/\w+/g)!.sort()).toEqual([...PATH_VARIABLES].sort())
  })
})
