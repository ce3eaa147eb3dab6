/** Where a run goes at Comet and W&B, and what Comet's switches keep from it. */
import { Command } from 'commander'
import { expect, it, onTestFinished } from 'vitest'
import { factsOf } from '../../lib/backend/comet/core-facts.ts'
import { workspaceIn } from '../../lib/backend/comet/core-names.ts'
import { permittedSamples, permittedStatus } from '../../lib/backend/comet/core-switches.ts'
import { systemOf } from '../../lib/backend/comet/core-values.ts'
import { refusalText } from '../../lib/backend/core-destination.ts'
import { lazySettings, loadDrivers, type Chosen } from '../../lib/backend/index.ts'
import { openBackends } from '../../lib/backend/open.ts'
import { addSettings, typedSettings } from '../../lib/cli/options/setting-options.ts'
import { findSetting } from '../../lib/config/find.ts'
import { resolveKeys } from '../../lib/config/keys.ts'
import { writeStatus } from '../../lib/ledger/run-directory.ts'
import { statusOf, type StatusContext } from '../../lib/query/status/status.ts'
import { cometKey } from '../../lib/record/comet-key.ts'
import type { TrackerChoices } from '../../lib/record/destination.ts'
import { Kind } from '../../lib/record/index.ts'
import { GOOD_HEALTH, type RunStatus } from '../../lib/record/run-status.ts'
import { Session, type SessionNote } from '../../lib/session/index.ts'
import { choicesOf } from '../../lib/state/session-facts.ts'
import { scratch } from '../journal/helpers.ts'
import { Desk, MemoryLedger } from '../state/desk.ts'
import { originOf, Sender } from '../state/sender.ts'

const newDesk = (): Desk => new Desk(new MemoryLedger(), 2 ** 30, true)
const OLD: SessionNote = {
  state: 'ended',
  key: 'baseline',
  project: 'p',
  name: 'n',
  keyTerm: 0,
  explicit: true,
  status: null,
  reason: null,
}

function statusWith(session: SessionNote, dir = '/nowhere'): RunStatus {
  const context = { run: 'run-1', dir, term: 1, startedAt: 0, endedAt: null, denied: 0, fault: '' }
  const rest: Pick<StatusContext, 'agents' | 'health' | 'outboxes'> = {
    agents: [],
    health: GOOD_HEALTH,
    outboxes: [],
  }
  return statusOf(newDesk().state, { ...context, ...rest, session }, 0)
}

async function sessionAfter(last: SessionNote | null, key: string | null): Promise<Session> {
  const dir = scratch('disk')
  const places = { run: 'run-1', job: 'job', dir, lockDir: dir, domains: [], lockServers: null }
  const hooks = { waiting: () => {}, unsure: () => {}, commit: () => Promise.resolve() }
  const session = new Session({ ...places, ...hooks, project: 'p', name: 'n', onCollision: 'fail' }, last)
  onTestFinished(() => session.release())
  await session.claim(key)
  await session.start()
  return session
}

it.each([
  ['a generated key', null, null, cometKey('run-1')],
  ['a run key', null, 'baseline', cometKey('run-1')],
  ["a key of Comet's form", null, 'a'.repeat(32), 'a'.repeat(32)],
  ['a run of an earlier release', OLD, 'baseline', cometKey('baseline')],
])('has the experiment key for %s', async (_, last, key, expected) => {
  const session = await sessionAfter(last, key)
  await session.addChoices({ cometWorkspace: 'team', cometOff: ['env_gpu'] })
  const status = statusWith(session.last)
  expect(status.cometKey ?? cometKey(status.key)).toBe(expected)
  expect([session.last.choices?.cometWorkspace, session.last.cometOff]).toEqual([
    last === null ? 'team' : undefined,
    ['env_gpu'],
  ])
})

it('takes the first destination of the first job, and every switch that is off', () => {
  const desk = newDesk()
  const opens: [string, unknown][] = [
    ['first', undefined],
    ['first', { cometWorkspace: 'team', wandbEntity: 7 }],
    ['first', { cometWorkspace: 'other', cometOff: ['env_gpu'] }],
    ['second', { wandbEntity: 'late', cometOff: ['env_cpu', null] }],
  ]
  for (const [rank, [meeting, choices]] of opens.entries()) {
    const sender = new Sender(originOf(`${rank}`.repeat(32), rank, { worldSize: 4, meeting }))
    desk.join(sender)
    sender.say(Kind.open, { source: 'argument', choices }, 1)
    desk.take(sender)
  }
  expect(choicesOf(desk.state)).toEqual({ cometWorkspace: 'team', cometOff: ['env_cpu', 'env_gpu'] })
})

/** The setting when the job starts; the script's choice; each `sync` with what came before it; the result. */
const STORIES: [string, string, string, [isRefused: boolean, setting: string][], string][] = [
  ['the script comes before the setting', 'me', 'team', [], 'team'],
  ['an outage is no refusal', '', 'team', [[false, 'me']], 'team'],
  ["a script's typo", '', 'typo', [[true, 'team']], 'team'],
  ["a setting's typo", 'typo', '', [[true, 'team']], 'team'],
  ['a refused default', '', '', [[true, 'team']], 'team'],
  ['the setting that the script overrode', 'me', 'team', [[true, 'me']], 'team'],
  [
    'a refusal that only sync meets',
    '',
    'typo',
    [
      [false, 'team'],
      [true, 'team'],
    ],
    'team',
  ],
  [
    'a correction that must last',
    'me',
    'typo',
    [
      [true, 'team'],
      [false, 'me'],
      [false, ''],
    ],
    'team',
  ],
]

for (const [name, field, variable] of [
  ['comet', 'workspace', 'COMET_WORKSPACE'],
  ['wandb', 'entity', 'WANDB_ENTITY'],
] as const) {
  it.each(STORIES)(`finds the ${field}: %s`, async (_, initial, script, syncs, expected) => {
    const [dir, drivers, keys] = [
      scratch('disk'),
      await loadDrivers([name]),
      await resolveKeys({ env: {} }, []),
    ]
    const choices = (): TrackerChoices => ({ cometWorkspace: script, wandbEntity: script })
    let places: Chosen = {}
    const open = (setting: string): string | undefined => {
      const settings = lazySettings({ [variable]: setting })
      const means = { run: 'run-1', dir, keys, settings, debug: false, choices }
      const {
        backends: [backend],
        chosen,
      } = openBackends(drivers, places, [name], means)
      places = chosen
      backend?.close?.()
      return backend?.owner?.()
    }
    let owner = open(initial)
    for (const [isRefused, setting] of syncs) {
      const fault = isRefused ? refusalText(field, owner ?? '', 'HTTP 403') : 'HTTP 503'
      writeStatus(dir, {
        ...statusWith(OLD, dir),
        backends: [{ name, state: 'retrying', pending: 1, fault }],
      })
      owner = open(setting)
    }
    expect(owner).toBe(expected)
  })
}

const DETAILS = ['the-commit', 'the-branch', 'the-remote', 'the-package', 'the-command', 'the-os', 'the-host']
const SAMPLES = ['gpu/0/power', 'cpu', 'memory', 'rank/0/rss', 'network/rx', 'infiniband/tx', 'disk/read']

it.each([
  ['', []],
  ['git_metadata', ['the-commit', 'the-branch', 'the-remote']],
  ['env_details', ['the-package', 'the-command', 'the-os', 'the-host', ...SAMPLES]],
  ['env_host', ['the-command', 'the-os', 'the-host']],
  ['env_gpu', ['gpu/0/power']],
  ['env_cpu', ['cpu', 'memory', 'rank/0/rss']],
  ['env_network', ['network/rx', 'infiniband/tx']],
  ['env_disk', ['disk/read']],
])("withholds exactly what the switch '%s' covers", (off, expected) => {
  const git = { commit: 'the-commit', branch: 'the-branch', remote: 'the-remote' }
  const provenance = { ...git, packages: { 'the-package': '1' }, command: 'the-command', os: 'the-os' }
  const rank = { rank: 0, host: 'the-host', exit: 1, signal: null, lastStep: null }
  const status = { ...statusWith(OLD), provenance, members: [rank], failed: [rank] } as unknown as RunStatus
  const values = SAMPLES.map((name) => [`sys/${name}`, 1] as const)
  const samples = systemOf({ n: 1, host: 'the-host', time: 0, step: 0, values })
  const sent = JSON.stringify([
    ...factsOf(permittedStatus(status, [off]), []),
    permittedSamples(samples, [off], 'run-1'),
  ])
  expect([...DETAILS, ...SAMPLES].filter((one) => !sent.includes(one))).toEqual(expected)
})

it.each([
  ['https://www.comet.com/team/digits/', 'team'],
  ['http://host:8080/comet/team/digits/KEY', 'team'],
  ['https://www.comet.com/digits/', null],
  [undefined, null],
])("reads the workspace of the server's address %s", (url, expected) => {
  expect(workspaceIn(url, 'KEY')).toBe(expected)
})

it('adds a repeated --backend to the list', () => {
  const words = ['--backend', 'comet,jsonl', '--backend=wandb', '--backend', 'comet']
  const flags = typedSettings(addSettings(new Command()).parse(words, { from: 'user' }))
  expect(findSetting('backend', { flags, env: {} }).value).toEqual(['comet', 'jsonl', 'wandb'])
})
