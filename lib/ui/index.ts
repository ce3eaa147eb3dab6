/**
 * Room ui: the server of the page that `rankzero ui` opens, and the page itself (page/).
 *
 * In: runs of a directory, by a RunSource. Out: a page, and what it asks for, over HTTP.
 * Invariants: only manage.ts changes runs; nobody gets a word of a run without a token (core-guard.ts);
 * the page loads nothing from elsewhere; all its addresses are relative, so that it works below any prefix of
 * a proxy.
 */
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { UI_PORTS_TRIED } from './limits.ts'
import { Answers, type ServeOptions } from './server/answers.ts'
import { basePathOf } from './model/core-base-path.ts'
import { linkOf, USUAL } from './model/core-link.ts'
import { temporaryTokens, type Tokens } from './server/tokens.ts'
import { UserState } from './server/user-state.ts'

export { savedPage } from './server/save.ts'
export { findView, reportOfView } from './server/saved-view.ts'
export { linkToSaved, type SavedView } from './model/core-views.ts'
export type { ListHints, RunSource } from './server/run-index.ts'
export type { RunLine, Verdict } from './types.ts'

/** The part of a link that opens these runs. */
export const linkTo = (runs: readonly string[]): string => linkOf({ ...USUAL, runs: [...runs] })

export interface Served {
  /** Port that was free. */
  port: number
  /** With a leading and a trailing slash. */
  basePath: string
  /** Without `hasToken`, reading needs neither. */
  tokens: Tokens
  /** Why the tokens and the layout cannot be stored; null: they can. */
  stateProblem: string | null
  close(): void
}

/** @throws RankzeroError USAGE: the host is not ours, or no port is free. */
export async function serve(options: ServeOptions): Promise<Served> {
  const user = new UserState(options.source.dir)
  // A notebook is saved and passed on with the link of its frame.
  const tokens = options.isEmbedded === true ? temporaryTokens() : user.tokens
  const answers = new Answers(options, user, tokens)
  const server = createServer((request, response) => void answers.answer(request, response))
  const port = await listen(server, options.host, options.port)
  const basePath = basePathOf(options.basePath ?? '', port)
  answers.basePath = basePath
  return {
    port, basePath, tokens, stateProblem: user.problem,
    close() {
      server.close()
      // Browsers keep theirs open.
      server.closeAllConnections()
      answers.close()
    },
  }
}

/** The port that was asked for, or one of the next. */
async function listen(server: Server, host: string, first: number): Promise<number> {
  for (let port = first; ; port++) {
    try {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject).listen(port, host, () => {
          server.off('error', reject)
          resolve()
        })
      })
      return (server.address() as AddressInfo).port
    } catch (error) {
      if (errnoOf(error) === 'EADDRINUSE' && port < first + UI_PORTS_TRIED) continue
      throw new RankzeroError('USAGE', `cannot listen on ${host}, port ${port}: ${messageOf(error)}`,
        'choose another port with --port, or a local address with --host')
    }
  }
}
