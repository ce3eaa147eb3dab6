import type { KeyName, Keys } from '../config/keys.ts'
import type { BackendSettings } from '../config/settings.ts'
import type { Etcd } from '../lock/index.ts'
import type { ForkRequest } from '../record/index.ts'

export interface AggregatorOptions {
  /** Null: a supervisor starts a new run; its meeting id follows from the run id that is minted. */
  meeting: string | null
  /** A run that is to be taken up again (`sync`, `--resume`, a restart). */
  run: string | null
  /** Its directory, which may have been moved or renamed; null: where it was, or below `parent`. */
  runDir?: string | null
  /** Meeting id of the first run of the job; null: this is the first. */
  job: string | null
  /** When its first rank on this node began (ms since the epoch): a new run is named after it; null: now. */
  begunAt: number | null
  /** When somebody wanted it (ms since the epoch); null: when the process began. */
  askedAt: number | null
  /**
   * It lives in the time of another head, whose entries come by a relay, and begins at this one (ms since the
   * epoch): no wait counts what a network was away. Null or absent: by the clock of this host.
   */
  time?: number | null
  /** A new run, also where an earlier job left its meeting behind. */
  fresh: boolean
  /** A supervisor starts us, and joins: this life of the run does not end before. */
  supervised: boolean
  /** The head was on another node and is gone: only a run that is there and not over is taken up. */
  adopt: boolean
  /** `sync` serves what is left: a member that no agent speaks for is not waited for. */
  closing: boolean
  /** … and nothing of the run waits on any node: no agent comes. */
  alone: boolean
  /** Parent of the run directories, absolute. */
  parent: string
  lockDir: string
  /** Where a full disk is reported (journal/disk-fault.ts); absent: nowhere. */
  shmDir?: string
  /**
   * `known`: what the run began with, as `Etcd.urls`, where it did. Null: the lock directory is all that
   * guards a key.
   */
  lockServers: (known: string) => Promise<Etcd | null>
  /** Flags and variables; null where init() may still decide. */
  key: string | null
  project: string | null
  name: string | null
  /** What files say of them: it holds where neither flags, variables nor init() say anything. */
  usual: { key: string | null; project: string | null; name: string | null }
  /** What `rankzero run` was told to fork. */
  fork?: ForkRequest | null
  onCollision: 'fail' | 'wait' | 'rename'
  sealAfterMs: number
  joinTimeoutMs: number
  /** The settings of the same names. Absent: diagnosis is on, and hangs and NaNs are only reported. */
  diagnosis?: boolean
  onHang?: 'report' | 'abort'
  onNan?: 'report' | 'abort'
  /** One pod has the run to itself, unless it is there already and has not begun so. */
  apart?: boolean
  /** Several nodes may take part: listen for them too. */
  wide: boolean
  /** Told the world size at each tick. */
  sized?: ((worldSize: number) => void) | undefined
  /** Backends by name; those that the run began with are added. */
  backends: readonly string[]
  /** With `closing`, only these are added to a run that has a ledger. */
  addedBackends?: readonly string[]
  /** What backends are told that the run did not begin with. */
  settings: BackendSettings
  /** Takes keys, for this process and in memory only; never rejects. */
  keys: (names: readonly KeyName[]) => Promise<Keys>
  /** Backends log each of their calls. */
  debug: boolean
  /** For the diary: what is wrong with the configuration. */
  remarks: readonly string[]
  /** For the job's stderr: warnings about the configuration that no command has printed. */
  warnings?: readonly string[]
  /** How long the end may wait for backends. */
  endMs: number
  /** The user has set the exit timeout, so it also limits uploads to the run's bucket. */
  hasExitTimeout?: boolean
  /** Setting: path of the run secret; null: made in the run directory. */
  secretFile: string | null
  /** Called when the run is created, not when it is continued. May throw. */
  created?: (run: string, meeting: string) => void
  /** Tells the starter how it goes: `{replaying}`, `{waiting}`, `{ready}` or `{error}`. */
  tell: (line: object) => void
}
