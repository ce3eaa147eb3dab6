import type { Command } from 'commander'
import { readStatus } from '../backend/local.ts'
import { EXIT } from '../base/errors.ts'
import { count, plural, progress } from '../base/terminal.ts'
import { printableAll } from '../base/printable.ts'
import type { Audit } from '../state/types.ts'
import { command, dirOf, type Exit, type Shared } from './define.ts'
import { blockedAudit, blockedByDisk, findRunOrFault, openOrFault } from './status/disk-fault.ts'
import { style, table } from './io/output.ts'

interface Flags extends Shared {
  json?: true
}

const RANK_COLUMNS = [
  'rank', 'try', 'state', 'logged', 'admitted', 'lost', 'pending', 'duplicates', 'refused', '', 'instance',
]
const BACKEND_COLUMNS = ['backend', 'delivered', 'superseded', 'thinned', 'rejected', 'pending', 'resent']

export const auditCommand = (exit: Exit): Command => command('audit')
  .summary('the books; exit 1 when they do not balance')
  .description('Counts every point anew from the ledger. Exits with 1 when the books do not balance.')
  .argument('[RUN]', 'run id, run directory, or latest', 'latest')
  .option('--json', 'one JSON object')
  .addHelpText('after', `
Columns, in points, per life of a rank:      logged = admitted + lost + pending
  logged     taken by log()                    admitted   in the ledger, once
  lost       no room was left for them, or     pending    not yet at the aggregator
             they were on their way from a device when the process was killed
  duplicates in the ledger twice               refused    values that are no points, outside logged
Per backend:                                 admitted = delivered + thinned + superseded + rejected + pending
  delivered  in a row that was accepted        superseded replaced by a later value before that
  thinned    left out, by a stated rule        rejected   refused for good
  pending    not accepted yet                  resent     sent again after an ambiguous failure
Artifact versions and aliases that were not stored are listed by name. They do not change the exit status.

Example:
  rankzero audit latest --json`)
  .action(async (run: string, flags: Flags) => {
    const found = findRunOrFault(dirOf(flags), run)
    const blocked = blockedByDisk(found)
    const { openToRead } = await import('../query/index.ts')
    const { audit, lessThanShown } = await import('../query/audit.ts')
    const line = progress()
    const ledger = openOrFault(() => openToRead(found.dir), blocked)
    try {
      // Read first: what is admitted meanwhile is no contradiction.
      const picture = readStatus(found.dir)
      const books = audit(ledger, (entries) => line.show(`rankzero: ${count(entries)} batches counted`))
      books.problems.push(...lessThanShown(books, picture))
      books.balanced = books.problems.length === 0
      line.clear()
      const asJson = flags.json === true
      const shown = blocked === null ? books : blockedAudit(books, blocked)
      process.stdout.write(asJson ? `${JSON.stringify(shown)}\n` : auditText(printableAll(shown)))
      if (!books.balanced) exit(EXIT.unbalanced)
    } finally {
      line.clear()
      ledger.close()
    }
  })

function auditText(books: Audit & { fault?: string; remedy?: string }): string {
  const verdict = books.balanced ? style('green', 'balanced') : style('red', 'NOT balanced')
  const rest = books.complete ? 'nothing pending' : 'something is pending'
  const ranks = books.ranks.map((one) => [
    one.rank, one.attempt, one.state,
    ...[one.logged, one.admitted, one.lost, one.pending, one.duplicates, one.refused].map(count),
    one.estimated === true ? 'estimated' : '', one.instance.slice(0, 8),
  ])
  const backends = books.backends.map((one) => [
    one.name,
    ...[one.delivered, one.superseded, one.thinned, one.rejected, one.pending, one.resent].map(count),
  ])
  return [
    `${style('bold', books.run)}  ${books.status ?? 'not ended'}: the books are ${verdict}, ${rest}\n`,
    ...books.fault === undefined ? [] : [`${style('red', 'fault')}  ${books.fault}; ${books.remedy}\n`],
    ...books.problems.map((problem) => `${style('red', 'problem')}  ${problem}\n`),
    ...(books.artifactProblems ?? []).map(({ message }) => `${style('red', message)}\n`),
    ...books.ranks.flatMap(({ rank, attempt, underway }) => underway === undefined ? []
      : [`rank ${rank}, try ${attempt}: ${plural(underway, 'lost point')} ${underway === 1 ? 'was' : 'were'} `
        + 'on the way from a device when the process was killed\n']),
    '\n',
    table(RANK_COLUMNS, ranks),
    '\n',
    table(BACKEND_COLUMNS, backends),
    ...books.backends.flatMap(({ name, assets, versions }) =>
      Object.entries({ asset: assets, version: versions }).flatMap(([what, files]) => files === undefined ? []
        : [`\n${name}: ${plural(files.logged, what)} = ${count(files.delivered)} delivered + `
          + `${count(files.rejected)} rejected + ${count(files.pending)} pending\n`])),
  ].join('')
}
