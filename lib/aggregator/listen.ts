/**
 * Where agents reach this aggregator: on loopback for those of this node, with the secret of the meeting; on
 * all interfaces for those of others, with the run secret. Frames of both go the same way.
 */
import { rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { announce } from '../agent/discovery/announce.ts'
import { ownAddresses } from '../agent/discovery/names.ts'
import type { Diary } from '../daemon/log.ts'
import { messageOf } from '../base/errors.ts'
import { meetingSecretPath, writeShared } from '../lock/index.ts'
import type { Endpoint } from '../record/run-status.ts'
import { bindRouter, bindWide, ensureKeys, readKeys, type Router } from '../transport/index.ts'

export interface ListenOptions {
  meeting: string
  term: number
  /** Run directory. */
  dir: string
  lockDir: string
  /** Other nodes may take part. */
  wide: boolean
  /** Setting; null: one is made in the run directory. */
  secretFile: string | null
  onFrame(frame: Buffer, reply: (bytes: Uint8Array) => void): void
  /** Names of hosts that may lead other nodes here. */
  hosts(): Iterable<string>
  diary: Diary
}

export interface Ears {
  /** Of the loopback socket. */
  readonly port: number
  /** For other nodes, with the addresses that this host has now; null: none can come. */
  wide(): NonNullable<Endpoint['wide']> | null
  /** Connections without the secret. */
  readonly denied: number
  /** Nobody is connected, and no other node can be. */
  readonly isDeserted: boolean
  /** Starts to listen for other nodes, for a job that joins the run from one. */
  widen(): Promise<void>
  close(): void
}

export async function listen(options: ListenOptions): Promise<Ears> {
  const onFrame = (router: () => Router) => (peer: Buffer, frame: Buffer): void =>
    options.onFrame(frame, (bytes) => void router().send(peer, bytes))
  const keys = ensureKeys(meetingSecretPath(options.lockDir, options.meeting))
  const near: Router = await bindRouter({ host: '127.0.0.1', port: 0, keys, onFrame: onFrame(() => near) })
  let far = options.wide ? await listenWide(options, onFrame) : null
  return {
    port: near.port,
    wide: () => far === null ? null
      : { port: far.router.port, addresses: ownAddresses(), secretFile: far.secretFile },
    get isDeserted() { return far === null && near.connections === 0 },
    get denied() { return near.denied + (far?.router.denied ?? 0) },
    async widen() {
      far ??= await listenWide(options, onFrame)
    },
    close() {
      far?.close()
      near.close()
    },
  }
}

/** Root's files may be mounted secrets, which are valid for every user. */
const isOfOtherUser = (path: string): boolean =>
  ![undefined, 0, process.getuid?.()].includes(statSync(path, { throwIfNoEntry: false })?.uid)

type OnFrame = (router: () => Router) => (peer: Buffer, frame: Buffer) => void

/** Null: it cannot be; the ranks of this node are served all the same. */
async function listenWide(
  options: ListenOptions, onFrame: OnFrame,
): Promise<{ router: Router; secretFile: string; close: () => void } | null> {
  const { meeting, term, dir, hosts, diary } = options
  try {
    const secretFile = options.secretFile ?? join(dir, 'secret')
    // A colleague's job has left it.
    if (options.secretFile === null && isOfOtherUser(secretFile)) rmSync(secretFile)
    const keys = options.secretFile === null ? ensureKeys(secretFile) : readKeys(secretFile)
    const router: Router = await bindWide({ port: 0, keys, onFrame: onFrame(() => router) })
    const here = (): { hosts: string[]; port: number } => ({ hosts: ownAddresses(), port: router.port })
    const silence = announce({ meeting, keys, term, here, hosts })
    diary(`listening for other nodes on port ${router.port}`)
    const close = (): void => {
      silence()
      router.close()
    }
    return { router, secretFile, close }
  } catch (error) {
    diary(`other nodes cannot join: ${messageOf(error)}`)
    return null
  }
}

/** A parent directory that cannot be written leads nobody here; signposts may. */
export function showToOthers(parent: string, endpoint: Endpoint, diary: Diary): void {
  try {
    writeShared(parent, endpoint)
  } catch (error) {
    diary(`cannot write the endpoint file for other nodes: ${messageOf(error)}`)
  }
}
