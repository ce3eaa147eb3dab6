/** Which problems of backends are printed, and what W&B's stored logins and names come to. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { deferredPlace, withDeferred } from '../../lib/backend/blocked.ts'
import { lazySettings } from '../../lib/backend/index.ts'
import { renamingText, validProject, validTag } from '../../lib/backend/wandb/core-names.ts'
import { loginOf, whyOffline } from '../../lib/backend/wandb/login.ts'
import { storedSetting } from '../../lib/backend/wandb/stored.ts'
import { findSetting, settingOf } from '../../lib/config/find.ts'
import { SETTING_NAMES } from '../../lib/config/settings.ts'
import { BackendProblems } from '../../lib/delivery/problems.ts'
import { HttpClient } from '../../lib/http/index.ts'
import { omissionsAt } from '../../lib/query/status/omissions.ts'
import { backendReport } from '../../lib/record/omissions.ts'
import { applyNote, newStanding, type OutboxNote } from '../../lib/state/accounting/delivered.ts'

describe('a failing backend', () => {
  const failing = {
    fault: 'HTTP 503',
    isStuck: false,
    isRefused: false,
    hasAnswered: false,
    isPaused: () => false,
  }

  it.each([
    ['that never answered is reported after 3 s', {}, [0, 0, 1, 1]],
    ['that needs a person is reported at once', { isStuck: true, hasAnswered: true }, [1, 1, 1, 1]],
    ['that has worked is reported only at the end', { hasAnswered: true }, [0, 0, 0, 1]],
    ['that asks for a pause is reported only at the end', { isPaused: () => true }, [0, 0, 0, 1]],
  ])('%s, once', (_, more, expected) => {
    const problems = new BackendProblems(() => {})
    const counts = [0, 2999, 3000, 9000].map((now) => {
      problems.look('otlp', [{ ...failing, ...more }], now, now === 9000 ? 'over' : 'live')
      return problems.notices.length
    })
    expect(counts).toEqual(expected)
  })
})

it('the report names rejected, downsampled and shortened values, without secrets', () => {
  const standing = newStanding()
  const backend = 'comet'
  const names = ['a', 'b', 'c', 'd', 'e', 'f']
  const notes: OutboxNote[] = [
    { backend, is: 'batch', batch: 1, from: 1, to: 6, digest: '', points: 1200, at: 0 },
    { backend, is: 'rejected', batch: 1, message: 'HTTP 400 from https://ada:hunter22@host/', names },
    {
      backend,
      is: 'thinned',
      from: 7,
      to: 9,
      points: 4,
      cause: 'budget',
      keep: [1, 2],
      short: [1, 2],
      names: ['a'],
      shortNames: ['b'],
    },
  ]
  for (const note of notes) applyNote(standing, note)
  const omissions = omissionsAt(new Map([[backend, standing]]), backend)
  expect(backendReport([{ name: backend, omissions }])).toEqual([
    'backend comet: rejected 1,200 points (a, b, c, d, e and others): HTTP 400 from https://***@host/',
    'backend comet: downsampling skipped 4 points (a); the run directory has all values',
    'backend comet: to stay within its rate limit, dropped the statistics over ranks of 2 rows (b)',
  ])
})

it('a blocked backend keeps the valid settings of its run for sync', () => {
  const ofRun = lazySettings({
    RANKZERO_COMET_CALLS: 'many',
    COMET_WORKSPACE: 'team',
    RANKZERO_TAGS: 'a',
    COMET_API_KEY: 'k',
  })
  const place = deferredPlace('comet', ofRun)
  expect(JSON.parse(place['deferred']!)).toEqual({ workspace: 'team', tags: ['a'] })
  const { workspace, tags } = withDeferred('comet', lazySettings({ RANKZERO_TAGS: 'b' }), place)
  expect([workspace, tags]).toEqual(['team', ['b']])
})

it.each(SETTING_NAMES.filter((name) => settingOf(name).kind.type === 'path'))('%s refuses a URL', (name) => {
  const env = { [settingOf(name).env[0]!]: 'hdfs://bucket/logs' }
  expect(() => findSetting(name, { env })).toThrow(/'hdfs:\/\/bucket\/logs': a URL, but only local paths/)
})

describe('W&B', () => {
  const root = mkdtempSync(join(tmpdir(), 'rz-'))
  afterAll(() => rmSync(root, { recursive: true }))
  function home(files: Record<string, string>): NodeJS.ProcessEnv {
    const dir = mkdtempSync(join(root, 'home'))
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(dir, name)), { recursive: true })
      writeFileSync(join(dir, name), text)
    }
    return { HOME: dir, RANKZERO_WORKDIR: join(dir, 'work') }
  }
  const login = (server: string | null, env: NodeJS.ProcessEnv): unknown =>
    loginOf({ key: { value: '' }, server, connect: (options) => new HttpClient(options) }, env)

  it.each([
    ['http://host:8080', 'machine host password no\nmachine host:8080\n  login user\n  password yes\n'],
    ['https://host/', '\uFEFFmachine host\r\n login user\r\n password "yes"\r\n'],
    ['https://host', '# machine host password no\ndefault login user password yes'],
    [null, 'machine api.wandb.ai login user password yes'],
    [null, 'machine api.forge.coreweave.com login user password yes'],
  ])('finds the key for %s in netrc', (server, text) => {
    expect(login(server, home({ '.netrc': text }))).toEqual({ key: 'yes' })
  })

  it('takes no key of another port, and accepts an identity token file that exists', () => {
    const env = home({ '.netrc': 'machine host password no', 'work/jwt': 'token' })
    expect(login('http://host:8080', env)).toMatchObject({ what: 'no login for http://host:8080' })
    expect(login(null, { ...env, WANDB_IDENTITY_TOKEN_FILE: 'jwt' })).toEqual({ key: '' })
    expect(login(null, { ...env, WANDB_IDENTITY_TOKEN_FILE: 'gone' })).toHaveProperty('what')
  })

  it("reads the settings file of the working directory before the user's", () => {
    const env = home({
      '.config/wandb/settings': '[default]\nbase_url = http://host:8080\nentity = own\n',
      'work/wandb/settings': '[default]\nEntity = team\nmode: offline\n',
    })
    expect([storedSetting('base_url', env), storedSetting('entity', env)]).toEqual([
      'http://host:8080',
      'team',
    ])
    expect([whyOffline(env) !== '', whyOffline({ ...env, WANDB_MODE: 'online' })]).toEqual([true, ''])
  })

  it('renames only what the wandb package refuses', () => {
    expect([validProject('team/vision: 5%'), validTag('😀'.repeat(65))]).toEqual([
      'team-vision- 5-',
      '😀'.repeat(64),
    ])
    expect(renamingText('p'.repeat(128), ['t'.repeat(64)])).toBe('')
  })
})
