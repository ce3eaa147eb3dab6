/** The bodies of the control frames: one zod schema each, and the types that follow from them. */
import * as z from 'zod/mini'
import { WORLD_SIZE_MAX } from '../base/limits.ts'
import type { ProbeIdentity, ProbeReply } from '../record/diagnosis.ts'
import type { Origin } from '../record/index.ts'
import {
  isCompactObservation, isWhole, type CompactObservation, type FullObservation,
} from './observations.ts'

// The small form of zod, which agent and aggregator load in a fraction of the time, has no messages built in.
z.config(z.locales.en())

const seq = z.int().check(z.gte(0))
const whole = seq
const ms = z.number()
const span = ms.check(z.gte(0))
const rank = z.int().check(z.gte(-1))
const text = z.string()
const host = text.check(z.minLength(1))
const ID = /^[0-9a-f]{32}$/
const id = text.check(z.regex(ID, 'is not 32 hex digits'))

export const originSchema: z.ZodMiniType<Origin> = z.object({
  instance: id,
  meeting: id,
  job: z.optional(id),
  parent: z.optional(id),
  shared: z.optional(z.literal(true)),
  run: z.nullable(text),
  role: z.enum(['worker', 'supervisor', 'agent']),
  rank,
  worldSize: whole.check(z.lte(WORLD_SIZE_MAX)),
  localRank: rank,
  node: text,
  bootId: text,
  pidns: whole,
  pid: whole,
  procStart: whole,
  startedAt: ms,
  dir: text,
  cli: text,
  localWorldSize: z.optional(z.nullable(whole)),
  launch: z.optional(text),
  errorFile: z.optional(text),
  standby: z.optional(z.literal(true)),
  terminable: z.optional(z.literal(true)),
  rewindRules: z.optional(z.literal([3, 4])),
  propagatesNonfinite: z.optional(z.literal(true)),
  companion: z.optional(z.literal(true)),
  mergeRules: z.optional(z.literal(2)),
  follows: z.optional(z.object({ jobs: whole, processes: whole })),
  gpus: z.optional(text),
  guest: z.optional(z.literal(true)),
  leadsTo: z.optional(text),
  supervisors: z.optional(whole),
  head: z.optional(text),
  candidates: z.optional(z.array(text)),
  pod: z.optional(z.literal(true)),
  jobRank: z.optional(whole),
  jobRole: z.optional(z.string()),
  pool: z.optional(z.literal(true)),
  elastic: z.optional(text),
  inherited: z.optional(z.object({
    run: text, step: whole, launch: whole,
    legacy: z.optional(z.literal(true)), ordered: z.optional(z.literal(true)),
  })),
  mesh: z.optional(z.array(z.tuple([z.string(), whole]))),
  meshIndex: z.optional(whole),
})

const departureSchema = z.object({
  exit: z.nullable(z.int()),
  signal: z.nullable(text),
  cause: z.enum(['end-record', 'parent', 'pidfd', 'error-file', 'node-lost', 'unknown']),
  error: z.optional(z.object({ type: text, message: text })),
  log: z.optional(text),
})

export const layoutsSchema = z.array(z.object({ id: whole, names: z.array(text) }))

const helloInstance = z.object({
  origin: originSchema,
  /** First seq that the agent can still send; 1 unless some ledger acknowledged more. */
  first: seq,
  /** The seq after the last one journalled. */
  next: seq,
  logged: whole,
  /** Ledger that acknowledged the seqs below `first`, null when none did. */
  ledger: z.nullable(text),
  /** What the agent knows of layouts that were defined below `first`: another ledger has not seen them. */
  layouts: z.optional(layoutsSchema),
  /** Of a relay: what another head knew of the clock of this node, as in HELLO. */
  offset: z.optional(ms),
  blur: z.optional(span),
  /** Of a relay: the rank that the other aggregator assigned to a pool process. */
  rank: z.optional(whole),
  /** Of a relay: the other aggregator knew no launches when this process joined. */
  legacy: z.optional(z.boolean()),
})

/** A ledger note about one process that depends on heartbeats or a timeout, which a relay cannot observe. */
export const decisionSchema = z.union([
  z.object({ kind: z.literal('launch'), body: z.object({ instance: id, peer: z.nullable(id) }) }),
  z.object({ kind: z.literal('heir'), body: z.object({ instance: id, after: id }) }),
  z.object({ kind: z.literal('conflict'), body: z.object({ instance: id, holder: id }) }),
])

const hello = z.object({
  /** Random id of this agent process, hex. */
  agent: text.check(z.regex(/^[0-9a-f]{1,64}$/, 'is not hex')),
  host: text,
  pid: whole,
  run: z.nullable(text),
  meeting: id,
  /** PROTOCOL_VERSION of the sender. */
  protocol: whole,
  sentAt: ms,
  /** Clock of the head less clock of the sender (ms), once known; and how far that may be from the truth. */
  offset: z.optional(ms),
  blur: z.optional(span),
  /** None: the sender asks where the head is, or what its clock says. */
  instances: z.array(helloInstance),
  /** Of a relay, with no instances: WELCOME follows when the decision is durable. */
  decision: z.optional(decisionSchema),
  /**
   * An undeclared node asks for the run of its launch (aggregator/selection/core-offer.ts).
   * Durations are in ms.
   */
  peer: z.optional(z.object({ job: text, seat: whole, ranks: whole, startedAgo: span, endedAgo: span })),
})

const welcomeInstance = z.object({
  instance: id,
  acked: seq,
  accepted: z.boolean(),
  why: z.optional(text),
})

const welcome = z.object({
  run: text,
  ledger: text,
  term: whole,
  key: z.nullable(text),
  /** Run directory. */
  dir: text,
  /** Echo of the HELLO. */
  sentAt: ms,
  now: ms,
  /** Of the run, in the head's clock: system metrics count their steps from it. */
  startedAt: z.optional(ms),
  /** This run is of one pod of the job, which found no other. */
  apart: z.optional(z.literal(true)),
  /** The run has files, so a new agent should ask for the missing ones with `missingFrom`. */
  hasFiles: z.optional(z.literal(true)),
  /** Acknowledged artifact calls (JSON) of these instances whose files are not stored. */
  unstored: z.optional(z.array(z.object({ instance: id, seq, time: ms, call: text }))),
  /** Bytes that may be in flight unacknowledged. */
  credit: whole,
  instances: z.array(welcomeInstance),
})

const skip = z.object({
  instance: id,
  from: seq,
  to: seq,
  points: z.record(text, whole),
  cause: text,
}).check(z.refine((s) => s.from >= 1 && s.from <= s.to, 'from is greater than to'))

const ack = z.object({
  instance: id,
  /** Durable up to here. */
  seq,
  /** The END of the instance is durable too. */
  ended: z.optional(z.boolean()),
})

const endRequest = z.enum(['all-ranks', 'joined-ranks'])

export const probeIdentitySchema: z.ZodMiniType<ProbeIdentity> = z.object({
  id: text.check(z.minLength(1)),
  host: text,
  pid: whole,
  rank: whole,
  worldSize: whole.check(z.lte(WORLD_SIZE_MAX)),
  role: text,
  start: z.optional(text),
  journal: z.optional(text),
  pool: z.optional(z.literal(true)),
  mesh: z.optional(z.array(z.tuple([text, whole.check(z.gte(1))]))),
  meshIndex: z.optional(whole),
  startedAt: ms,
})

/** The fields of a probe's identity.json that only its agent needs. */
export const probeFileSchema = z.looseObject({
  version: z.literal(2),
  meeting: id,
  job: z.nullish(id),
  procStart: whole,
  pidns: whole,
  bootId: text,
  counters: z.array(text),
})

/** `z.record` would copy the map and check each name, which takes several times as long. */
const counters = z.custom<FullObservation['counters']>((value) =>
  value != null && Object.getPrototypeOf(value) === Object.prototype
  && Object.values(value).every(Number.isFinite))

const fullObservation: z.ZodMiniType<FullObservation> = z.object({
  identity: probeIdentitySchema,
  revision: whole,
  alive: z.boolean(),
  withdrawn: z.optional(z.literal(true)),
  counters,
  os: z.object({
    state: z.optional(text),
    rssBytes: z.optional(z.number()),
    cpuMs: z.optional(ms),
    mainCpuMs: z.optional(ms),
    runDelayMs: z.optional(ms),
    ioBytes: z.optional(z.number()),
    exit: z.optional(whole),
    signal: z.optional(text),
  }),
  records: z.array(z.tuple([whole, text])),
})

const observation = z.union([z.custom<CompactObservation>(isCompactObservation), fullObservation])

const probeReply: z.ZodMiniType<ProbeReply> = z.object({
  id: text,
  checked: whole,
  revision: z.optional(whole),
  actions: z.optional(z.array(z.enum(['stack', 'abort']))),
})

interface InstanceBeat { instance: string; alive: boolean; logged: number; lost: number; backlog: number }

/** Written out, like `isCompactObservation`, because every rank has one in every heartbeat. */
function isInstanceBeat(value: unknown): boolean {
  const { instance, alive, logged, lost, backlog } = (value ?? {}) as Record<string, unknown>
  return typeof instance === 'string' && ID.test(instance) && typeof alive === 'boolean'
    && isWhole(logged) && isWhole(lost) && isWhole(backlog)
}

const [questionId, maybeText] = [z.union([whole, text]), z.optional(z.string())]
const question = z.object({ instance: id, ask: questionId, reference: maybeText, project: maybeText })
const answer = z.object({
  instance: id, to: questionId, version: z.optional(z.nullable(z.string())), warning: maybeText,
  isProvisional: z.optional(z.literal(true)), content: maybeText, owner: maybeText,
  progress: z.optional(z.number()), stalled: maybeText, run: maybeText,
})

const digest = text.check(z.regex(/^[0-9a-f]{64}$/, 'is not a digest'))

/** An asset, or the file list of an artifact part with the `versionKeyOf` and time of its call. */
const pendingFile = z.object({
  name: text, sha256: digest, size: whole, isList: z.boolean(), call: z.optional(text), at: z.optional(ms),
})

/** Agent to aggregator. */
const beatUp = z.object({
  sentAt: ms,
  /** As in HELLO, where one of the next two is told. */
  agent: z.optional(text),
  /** As in HELLO: the best estimate so far. */
  offset: z.optional(ms),
  /** Of a relay: the time of the run, by the head that it comes from. */
  time: z.optional(ms),
  /** Connections to the sender's signpost that did not prove the run secret. */
  denied: z.optional(whole),
  /** A trainer waits at its exit: the run is to end as soon as these ranks have ended. */
  endAfter: z.optional(endRequest),
  /** Changes whenever its files make progress. */
  moved: z.optional(whole),
  /** Asks for the files that earlier agents of its node left unsent, from this index on. */
  missingFrom: z.optional(whole),
  /** Its ranks have ended, and it is still sending their files. The number grows with its progress. */
  uploading: z.optional(whole),
  /** Those without a final answer (record/answers.ts), and whether the files of a version are being read. */
  questions: z.optional(z.array(question)),
  isStoring: z.optional(z.boolean()),
  /** Confirms the `stops` of the last reply. */
  marked: z.optional(z.array(id)),
  /** The probed processes of this node. */
  probes: z.optional(z.array(observation)),
  instances: z.array(z.custom<InstanceBeat>(isInstanceBeat)),
})

/** Aggregator to agent: `sentAt` is an echo. */
const beatDown = z.object({
  sentAt: ms,
  now: ms,
  state: text,
  /** The answer to `endAfter`: what keeps the run open; null: it is about to end. */
  openRanks: z.optional(z.nullable(z.enum(['running', 'missing', 'other-jobs']))),
  /** The answer to `missingFrom`, once it is known. An empty page is the last. */
  missing: z.optional(z.object({ from: whole, files: z.array(pendingFile) })),
  /** Instances of the heartbeat whose rank another process holds. */
  conflicts: z.optional(z.array(id)),
  answers: z.optional(z.array(answer)),
  /** Instances of the heartbeat, each with its `StopMark`. */
  stops: z.optional(z.array(z.tuple([id, whole]))),
  /** One for each entry in `probes` of the heartbeat. */
  probes: z.optional(z.array(probeReply)),
})

const end = z.object({
  instance: id,
  /** Last seq; everything up to it was sent before. */
  seq,
  logged: whole,
  lost: whole,
  refused: whole,
  departure: departureSchema,
  at: ms,
  /** Of a spool that another node's agent left: the END of that node, should it come, holds instead. */
  estimated: z.optional(z.boolean()),
  /** Of those lost: their values were on the way from a device when the owner was killed. */
  underway: z.optional(whole),
})

/** From a signpost whose node's aggregator is replaying its ledger: entries read so far. */
const replayed = z.optional(whole)

const refuse = z.object({ code: text, message: text, remedy: text, replayed })

/** From a signpost: say HELLO there. To a signpost: the head of this meeting is there. */
const redirect = z.object({
  host,
  port: z.int().check(z.gte(1), z.lte(65_535)),
  /** All addresses of that host, the one in `host` among them. */
  hosts: z.optional(z.array(host)),
  meeting: z.optional(id),
  /** The answer to HELLO's `peer`. */
  run: z.optional(text),
  decision: z.optional(text),
  firstRun: z.optional(text),
  /** The launch of that decision has ended on the head node. */
  isOver: z.optional(z.boolean()),
  replayed,
})

/** From an agent: a piece of a file, or none, to ask. From the aggregator: `offset` is how much it has. */
const file = z.object({
  sha256: digest,
  size: whole,
  offset: whole,
  data: z.optional(z.custom<Uint8Array>((value) => value instanceof Uint8Array)),
  isStored: z.optional(z.boolean()),
  error: z.optional(text),
})

/** Per frame type; BATCH has none, its body is the blob of batch-build.ts. */
export const schemas = {
  HELLO: hello,
  WELCOME: welcome,
  SKIP: skip,
  ACK: ack,
  BEAT: z.union([beatUp, beatDown]),
  END: end,
  REFUSE: refuse,
  REDIRECT: redirect,
  FILE: file,
} as const

export type Layout = z.infer<typeof layoutsSchema>[number]
export type Decision = z.infer<typeof decisionSchema>
export type Hello = z.infer<typeof hello>
export type Welcome = z.infer<typeof welcome>
export type PendingFile = z.infer<typeof pendingFile>
export type MissingFiles = NonNullable<z.infer<typeof beatDown>['missing']>
export type Skip = z.infer<typeof skip>
export type Ack = z.infer<typeof ack>
export type End = z.infer<typeof end>
export type EndRequest = z.infer<typeof endRequest>
export type Refuse = z.infer<typeof refuse>
