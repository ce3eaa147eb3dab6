/** The hidden command `rankzero aggregator`. */
import { fstatSync, statSync, writeSync } from 'node:fs'
import { Socket } from 'node:net'
import { fitYoungSpace } from '../../daemon/young-space.ts'
import { runAggregator, type AggregatorOptions } from '../../aggregator/index.ts'
import { lazySettings } from '../../backend/index.ts'
import { isAboutBackend } from '../../config/backend-settings.ts'
import { currentConfig, type CurrentConfig } from '../../config/central.ts'
import { findSetting } from '../../config/find.ts'
import { resolveKeys, type KeyName, type Keys } from '../../config/keys.ts'
import { outboxEndMs } from '../../delivery/core-end.ts'
import { shmDir } from '../../journal/index.ts'
import { openSource } from '../../ledger/source.ts'
import { CONFIG_FRESH_MS } from '../limits.ts'
import type { Etcd } from '../../lock/index.ts'
import { recordSlurmRun, signatureOfProcess } from '../../lock/resume.ts'
import { linesOf } from '../../daemon/pipe-lines.ts'
import type { ReadyLine } from '../../daemon/spawn.ts'
import { runToExit } from '../to-exit.ts'
import { locksOf, meetingOf, numberOf, read, runOf, setting, sources, text, type Flags } from './flags.ts'

/** What a terminal or a launcher sends to everybody: a session is closed by its members' ends. */
const DEAF = ['SIGINT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGPIPE'] as const

/**
 * `--new` makes a run, `--meeting M` serves the run of a meeting id; `--resume RUN` says which one,
 * `--run-dir D` where it is by now; `--begun-at MS`: when its ranks began; `--job J`: not the first of that
 * job; `--supervised`: a supervisor joins; `--wide`: for other nodes too; `--adopt`: in place of a head on
 * another node; `--apart`: for one pod that found no other; `--closing`: for `sync`, and `--alone`: no agent
 * comes. `--time MS`: a relay brings it, and tells the time from then on. `--more`: whoever started this
 * process may name further runs for it. `--keyless`: the run takes its key from init().
 * `--add-backends B,...`: those of `sync --backend`.
 */
async function aggregator(argv: readonly string[]): Promise<number> {
  for (const signal of DEAF) process.on(signal, () => {})
  // Each run listens for the end of the process.
  process.setMaxListeners(0)
  const serving = new Set<Promise<number>>()
  const begin = (args: readonly string[], tell: (line: object) => void): Promise<number> => {
    const served = serve(args, tell).finally(() => serving.delete(served))
    serving.add(served)
    return served
  }
  const pipe = openPipe(argv.includes('--more') ? (args) => void begin(args, () => {}).catch(() => {}) : null)
  const status = await begin(argv, pipe.tell)
  while (serving.size > 0) await Promise.allSettled(serving)
  pipe.close()
  return status
}

async function serve(argv: readonly string[], tell: (line: object) => void): Promise<number> {
  const texts = [
    'meeting', 'job', 'begun-at', 'asked-at', 'resume', 'run-dir', 'dir', 'key', 'project', 'name',
    'on-collision', 'end-timeout', 'time', 'signature', 'signature-of', 'add-backends',
  ]
  const switches = [
    'new', 'fresh', 'wide', 'adopt', 'closing', 'alone', 'apart', 'supervised', 'more', 'keyless',
  ]
  const flags = read(argv, texts, switches)
  const config = await currentConfig(process.env, CONFIG_FRESH_MS)
  sources.layers = config.layers
  const remarks = remarksOf(config)
  const meeting = flags['new'] === true ? null : meetingOf(flags)
  const locks = locksOf(meeting ?? '')
  openSource(setting(flags, 'dir'), 0)
  if (locks.instead !== null) remarks.push(`locks are in ${locks.dir}: ${locks.instead}`)
  return runAggregator({
    meeting, run: runOf(flags, 'resume'), runDir: text(flags, 'run-dir'),
    supervised: flags['supervised'] === true, job: text(flags, 'job'), begunAt: numberOf(flags, 'begun-at'),
    askedAt: numberOf(flags, 'asked-at'), time: numberOf(flags, 'time'),
    fresh: flags['fresh'] === true, adopt: flags['adopt'] === true, closing: flags['closing'] === true,
    alone: flags['alone'] === true, apart: flags['apart'] === true,
    parent: setting(flags, 'dir'), lockDir: locks.dir, lockServers: (known) => lockServersOf(known, remarks),
    ...namesOf(flags), fork: forkOf(flags), onCollision: setting(flags, 'onCollision', 'on-collision'),
    sealAfterMs: setting(flags, 'sealAfterMs'), joinTimeoutMs: setting(flags, 'joinTimeoutMs'),
    backends: setting(flags, 'backend'), settings: lazySettings(process.env, config.layers, config.problems),
    addedBackends: text(flags, 'add-backends')?.split(',') ?? [],
    keys: (names) => keysOf(names, remarks), debug: setting(flags, 'debug'), remarks, endMs: endMs(flags),
    warnings: isFirstToReadConfig(flags) ? config.warnings : [],
    hasExitTimeout: findSetting('exitTimeoutMs', sources).origin.from !== 'default',
    sized: process.argv.includes('--wide') ? fitYoungSpace : undefined,
    wide: flags['wide'] === true, secretFile: setting(flags, 'secretFile'), shmDir: shmDir(process.env),
    created: recorderOf(flags), diagnosis: setting(flags, 'diagnosis'), onHang: setting(flags, 'onHang'),
    onNan: setting(flags, 'onNan'),
    tell: (line: ReadyLine) => tell(line.ready ? { ready: { ...line.ready, locks } } : line),
  })
}

/** Otherwise a command, or the aggregator of the job's first run, has printed its warnings. */
const isFirstToReadConfig = (flags: Flags): boolean =>
  !process.env['RANKZERO_SUPERVISOR'] && !['supervised', 'job', 'closing', 'adopt'].some((one) => flags[one])

/** In a Slurm job, new runs are recorded so that a requeue finds them. */
function recorderOf(flags: Flags): AggregatorOptions['created'] {
  const pid = numberOf(flags, 'signature-of')
  const signature = pid === null ? text(flags, 'signature')?.split(',') : signatureOfProcess(pid)
  if (signature === undefined) return undefined
  const job = text(flags, 'job')
  return (run, meeting) =>
    recordSlurmRun(setting(flags, 'dir'), process.env, { run, meeting, job, signature })
}

/** A key and a name are of one run, the job's first: what code calls the later ones counts. */
function namesOf(flags: Flags): Pick<AggregatorOptions, 'key' | 'project' | 'name' | 'usual'> {
  const isFirst = text(flags, 'job') === null
  const of = (name: 'key' | 'project' | 'name', by: readonly string[]): string | null =>
    (isFirst || name === 'project') && !(name === 'key' && flags['keyless']) ? said(flags, name, by) : null
  return {
    key: of('key', SAID), project: of('project', SAID), name: of('name', SAID),
    usual: { key: of('key', FILES), project: of('project', FILES), name: of('name', FILES) },
  }
}

/** Only a supervisor has resolved the parent to a directory. Otherwise the request comes from init(). */
function forkOf(flags: Flags): AggregatorOptions['fork'] {
  if (flags['supervised'] !== true || text(flags, 'job') !== null) return null
  const [from, step] = [setting(flags, 'forkFrom'), setting(flags, 'forkStep')]
  return from === null || step === null ? null : { from, step }
}

/** Whoever calls `sync` one day may have none of the variables of the run. */
async function lockServersOf(known: string, remarks: string[]): Promise<Etcd | null> {
  const { value, origin } = findSetting('lockServers', sources)
  const servers = origin.from === 'default' && known !== '' ? known.split(',') : value
  if (servers.length === 0) return null
  const { Etcd } = await import('../../lock/etcd.ts')
  const { lockPassword: password } = await keysOf(['lockPassword'], remarks)
  const [user, caBundle] = [findSetting('lockUser', sources).value, findSetting('caBundle', sources).value]
  return new Etcd({ servers, user, password, caBundle })
}

/** Whoever started us waits for the end, or lets us take our time. */
function endMs(flags: Flags): number {
  const own = text(flags, 'end-timeout')
  return own === null ? outboxEndMs(setting(flags, 'exitTimeoutMs')) : Number(own)
}

/** What comes before the code of init(), and what comes after it. */
const SAID = ['flag', 'environment']
const FILES = ['file', 'url']

/** Null where none of these said anything. */
function said(flags: Flags, name: 'key' | 'project' | 'name', by: readonly string[]): string | null {
  const found = findSetting(name, { ...sources, flags: { [name]: flags[name] } })
  return by.includes(found.origin.from) ? found.value : null
}

/** One that cannot be had is told of, and what needs it waits. */
async function keysOf(names: readonly KeyName[], remarks: string[]): Promise<Keys> {
  const keys = await resolveKeys(sources, names)
  for (const key of names.map((name) => keys[name])) if ('why' in key) remarks.push(key.why)
  return keys
}

/** A run that goes on is not stopped by what somebody has written in a file meanwhile. */
const remarksOf = ({ problems, stale }: CurrentConfig): string[] => [
  ...stale === null ? [] : [`the central configuration may be out of date: ${stale}`],
  ...problems.filter((problem) => !isAboutBackend(problem))
    .map(({ message, remedy }) => `${message}; it is ignored. ${remedy}`),
]

/**
 * Descriptor 3, where the starter reads how it went. A starter that left before we were ready needs no run
 * and should get no key; one that leaves after that means nothing. `more`: it is an agent, which needs its
 * runs whether it lives or not, and names further ones here.
 */
function openPipe(more: ((args: readonly string[]) => void) | null): {
  tell: (line: object) => void
  close: () => void
} {
  if (!isPipe(3)) return { tell: () => {}, close: () => {} }
  const socket = new Socket({ fd: 3, readable: true, writable: true })
  socket.on('error', () => {}).unref()
  if (more === null) socket.on('close', () => process.exit(0)).resume()
  else void (async () => { for await (const line of linesOf(socket)) more(argsOf(line)) })()
  const close = (): void => {
    socket.removeAllListeners('close')
    socket.destroy()
  }
  return {
    close,
    tell(line: ReadyLine) {
      try {
        writeSync(3, `${JSON.stringify(line)}\n`)
      } catch {
        // The reader is gone; the socket's end, if it matters, is on its way.
      }
      if (line.waiting === undefined && line.replaying === undefined && more === null) close()
    },
  }
}

/** Of `{ "serve": […] }`; no arguments serve nothing. */
function argsOf(line: string): string[] {
  try {
    const { serve } = JSON.parse(line) as { serve?: unknown }
    return Array.isArray(serve) ? serve.map(String) : []
  } catch {
    return []
  }
}

/** Started by hand, descriptor 3 is Node's own. */
function isPipe(fd: number): boolean {
  try {
    return fstatSync(fd).isSocket()
  } catch {
    return false
  } finally {
    // While the last file that Node looked at is a socket, `import` follows no links, and finds no library
    // where node_modules is made of them, as by pnpm.
    statSync('/')
  }
}

// Its sockets and timers would keep a process alive that has nothing more to do.
void runToExit(async () => process.exit(await aggregator(process.argv.slice(3))))
