/** The hidden command `rankzero session`: the supervisor of `rankzero run`, driven by `rankzero/launch`. */
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { mustAnswer } from '../base/disk-guard.ts'
import { refuseBucketMount } from '../base/bucket-mounts.ts'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { say } from '../base/terminal.ts'
import { fileNameOf, findSetting, isKey, settingOf, variableText, type Sources } from '../config/find.ts'
import { SETTING_NAMES, type SettingName } from '../config/settings.ts'
import { declaredPart, type Part } from '../launch/selection/core-part.ts'
import { integerOption } from '../launch/selection/declared.ts'
import { disabledEnv } from '../launch/disabled.ts'
import { supervise } from '../launch/index.ts'
import type { SuperviseOptions, Supervision } from '../launch/options.ts'
import { conductOf, resultOf } from '../launch/launcher-api/core-result.ts'
import { serveLauncher, sizesOf, type Launcher } from '../launch/launcher-api/launcher-workers.ts'
import {
  NON_SESSION_SETTINGS,
  type EndReply,
  type OpenRequest,
  type Request,
} from '../launch/launcher-api/session-types.ts'
import { parseHost } from '../rank/index.ts'
import { nearest } from '../record/nearest.ts'
import { withoutSecrets } from '../record/secrets.ts'
import { placesOf } from './answers.ts'
import { command } from './define.ts'
import { prepareFork } from './fork.ts'
import { commandSources, readSources } from './options/sources.ts'
import { superviseOptions } from './run.ts'
import { spelled, withOptionNames } from './session-errors.ts'
import { syncJob, type EndedJob } from './session-sync.ts'

const OPTIONS = new Map(
  SETTING_NAMES.filter((name) => !isKey(name) && !NON_SESSION_SETTINGS.some((one) => one === name)).map(
    (name) => [fileNameOf(name), name],
  ),
)

/** The file descriptor of the launcher's pipe, because stdout has the workers' output. */
let replies = -1
let isOpen = false
let isSnakeCase = false

export async function runSession(): Promise<number> {
  if (process.argv[3] === undefined) {
    const message = 'no session was opened, because the launcher passed no file descriptor for replies'
    throw new RankzeroError('USAGE', message, 'install the same release of the client and the command')
  }
  replies = uninherited(Number(process.argv[3]))
  // Ctrl-C is for the workers, also in a disabled session.
  process.on('SIGINT', () => {})
  // A dead launcher takes no output, but its workers still need their supervisor.
  process.stdout.removeAllListeners('error').on('error', () => {})
  const input = createInterface(process.stdin)
  const lines = input[Symbol.asyncIterator]()
  // As from a closed terminal: it cancels a wait for the key.
  input.on('close', () => isOpen || process.kill(process.pid, 'SIGHUP'))
  async function* requests(): AsyncGenerator<Request> {
    for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
      yield JSON.parse(line.value) as Request
    }
  }
  try {
    const open = JSON.parse(String((await lines.next()).value)) as OpenRequest
    isSnakeCase = open.isSnakeCase === true
    reply(await (open.sync === undefined ? serve(open, requests()) : sync(open)))
  } catch (error) {
    refuse(error)
  }
  return 0
}

/** Node keeps only its lowest descriptors from children. A daemon must not hold the launcher's pipe open. */
function uninherited(fd: number): number {
  if (fd === 3) return fd
  const own = openSync(`/dev/fd/${fd}`, 'w')
  closeSync(fd)
  return own
}

function refuse(error: unknown): void {
  const { code, message, remedy, detail } =
    error instanceof RankzeroError ? error : new RankzeroError('INTERNAL', messageOf(error), 'report it')
  const [what, fix] = [withoutSecrets(message), remedy].map((text) => withOptionNames(text, isSnakeCase))
  reply({ error: { code, message: what, remedy: fix, detail } })
}

function reply(line: object): void {
  isOpen = true
  try {
    writeFileSync(replies, `${JSON.stringify(line)}\n`)
  } catch {
    // The launcher is gone.
  }
}

const replyOf = (job: EndedJob): EndReply => ({ ...resultOf(job.id, job.runs, job.conduct), job })

async function sync({ options, command: words, sync: job }: OpenRequest): Promise<EndReply> {
  // The run to resume may be gone, and the size of the job no longer matters.
  const settings = Object.fromEntries(
    Object.entries(options).filter(([name]) => OPTIONS.has(name) && name !== 'resume'),
  )
  const sources = await sourcesOf(settings)
  return replyOf(syncJob(job as EndedJob, superviseOptions(words, sources.flags, sources)))
}

async function serve(open: OpenRequest, requests: AsyncIterable<Request>): Promise<EndReply> {
  const { worldSize, localWorldSize, nodes = 1, nodeRank = 0, ...settings } = open.options
  const [world, inherited] = [sizesOf({ worldSize, localWorldSize, nodes }), { ...process.env }]
  const sources = await sourcesOf(settings)
  const options = { ...superviseOptions(open.command, sources.flags, sources), nproc: null }
  const nproc = superviseOptions(open.command, { ...sources.flags, console: undefined, nproc: 1 }, sources)
  const { part, head } = partOf(nodes, integerOption('nodeRank', nodeRank, 0, nodes - 1), sources)
  const isGone = (): boolean => process.stdin.readableEnded
  let conduct = conductOf([], 'failed')
  const launcher: Launcher = {
    pid: open.pid,
    inherited,
    nproc,
    nodeRank,
    head,
    world,
    requests,
    reply,
    refuse,
    isGone,
    concluded: (told) => (conduct = told),
  }
  let job = disabledJob(options)
  if (findSetting('mode', sources).value === 'disabled') await serveLauncher(launcher, job)
  else {
    refuseBucketMount(options.dir)
    await prepareFork(sources)
    for (const name of options.secrets) delete process.env[name]
    await supervise({
      ...options,
      launcher: { part, world, serve: (own) => serveLauncher(launcher, (job = own)) },
    })
  }
  const runs = job.runs()
  const result = replyOf({ id: runs[0]?.run.id ?? job.runId() ?? '', dir: options.dir, conduct, runs })
  if (result.status === 'lost')
    say(
      'the run is lost, because its outcome is unknown. Report each exit with exited(), or pass one to end()',
    )
  return result
}

const disabledJob = (options: SuperviseOptions): Supervision => ({
  env: disabledEnv(options),
  cli: options.cli,
  runDir: null,
  runId: () => 'disabled',
  idsOf: () => Promise.resolve([]),
  onRun() {},
  runs: () => [],
  consoleDir: () => Promise.resolve(null),
  failures: () => Promise.resolve([]),
  signals: () => 0,
  stopRequest: { request() {}, close() {} },
  adopt() {},
  report() {},
  withdraw() {},
  exited() {},
  restarted() {},
  stopped() {},
})

/** Options take the place of flags, or of variables where a setting has no flag. */
async function sourcesOf(
  options: Record<string, unknown>,
): Promise<Sources & Required<Pick<Sources, 'flags'>>> {
  const flags: Partial<Record<SettingName, unknown>> = { console: 'raw', forwardSignals: false }
  const run = command('run')
  for (const [option, value] of Object.entries(options)) {
    const name = OPTIONS.get(option)
    if (name === undefined) {
      const likely = nearest(option, [...OPTIONS.keys(), 'worldSize', 'localWorldSize', 'nodes', 'nodeRank'])
      const remedy = likely === null ? 'remove it; secrets belong in variables' : `did you mean ${likely}?`
      throw new RankzeroError('USAGE', `a session has no option '${spelled(option, isSnakeCase)}'`, remedy)
    }
    if (value === null || (Array.isArray(value) && value.length === 0)) continue
    const parsed = findSetting(name, { env: {}, flags: { [name]: value } }).value
    const {
      flag,
      env: [variable = ''],
    } = settingOf(name)
    if (flag === undefined) process.env[variable] = variableText(name, parsed)
    else run.setOptionValue(option, (flags[name] = value))
  }
  await readSources(run)
  await mustAnswer(placesOf(run, commandSources()))
  const sources = { ...commandSources(), flags }
  // A key belongs to a project. It is locked before any script could name one.
  if (findSetting('key', sources).value !== null) flags.project = findSetting('project', sources).value
  return sources
}

function partOf(nodes: number, nodeRank: number, sources: Sources): { part: Part; head: string | null } {
  const [address, key, ...more] = (['head', 'key', 'project', 'role'] as const).map(
    (name) => findSetting(name, sources).value,
  )
  const host = address ? (parseHost(address)?.host ?? address) : null
  if (nodes === 1) return { part: { kind: 'new', wide: host !== null }, head: host }
  if (!host || !key) {
    throw new RankzeroError(
      'USAGE',
      'the nodes of a job find each other by head and key',
      'pass both on every node',
    )
  }
  const declared = { nodes, nodeRank, host, labels: [key, ...more] }
  return { part: declaredPart(declared, process.getuid?.() ?? 0), head: host }
}
