/** What `rankzero ui` prints once it listens: its links, and how to reach it from another machine. */
import { hostname } from 'node:os'
import { say } from '../base/terminal.ts'
import type { Served } from '../ui/index.ts'

interface Start {
  /** `--host`. */
  host: string
  hasToken: boolean
  isReadOnly: boolean
  /** The part of the link that opens the runs that were named. */
  hash: string
}

const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::'
const bracketed = (host: string): string => (host.includes(':') ? `[${host}]` : host)

/** @param token Null for a link without one. */
export function linkOf({ port, basePath }: Served, host: string, token: string | null): string {
  const name = isWildcard(host) ? hostname() : bracketed(host)
  return `http://${name}:${port}${basePath}${token === null ? '' : `?token=${token}`}`
}

export function announce(served: Served, { host, hasToken, isReadOnly, hash }: Start): void {
  const { read, write } = served.tokens
  const link = (token: string | null): string => linkOf(served, host, token) + hash
  say(`open ${link(hasToken ? (isReadOnly ? read : write) : null)}`)
  if (!isReadOnly && hasToken) say(`to share, use this read-only link: ${link(read)}`)
  if (!isReadOnly && !hasToken) say(`to rename, tag or delete runs, use this private link: ${link(write)}`)
  if (served.stateProblem !== null) {
    say(`cannot store the tokens, so links stop working on restart: ${served.stateProblem}`)
  }
  if (process.env['SSH_CONNECTION'] !== undefined) {
    say(`on your local machine, first run: ${sshCommand(served.port, host)}`)
  }
}

/** Inside a Slurm job, this is a compute node, which is reached through the node that submitted the job. */
function sshCommand(port: number, host: string): string {
  const [node, login = node] = [hostname(), process.env['SLURM_SUBMIT_HOST']]
  const jump = login.split('.')[0] === node.split('.')[0] ? '' : `-J ${login} `
  return `ssh ${jump}-L ${port}:${isWildcard(host) ? 'localhost' : bracketed(host)}:${port} ${node}`
}
