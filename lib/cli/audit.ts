import type { Command } from 'commander'
import { EXIT } from '../base/errors.ts'
import { count, plural, progress } from '../base/terminal.ts'
import { printableAll } from '../base/printable.ts'
import { readStatus } from '../ledger/run-directory.ts'
import type { Audit } from '../state/types.ts'
import { command, dirOf, type Exit, type Shared } from './define.ts'
import { blockedAudit, blockedByDisk, findRunOrFault, openOrFault } from './status/disk-fault.ts'
import { roleColumn } from './status/roles-text.ts'
import { rankLabel } from '../state/membership/roles.ts'
import { style, table } from './io/output.ts'

interface Flags extends Shared {
  json?: true
}

const RANK_COLUMNS = [
  'rank', 'attempt', 'state', 'logged', 'admitted', 'lost', 'pending', 'duplicates', 'refused', '',
  'instance',
]
const BACKEND_COLUMNS = ['backend', 'delivered', 'superseded', 'thinned', 'rejected', 'pending', 'resent']

export const auditCommand = (exit: Exit): Command => command('audit')
  .description('Recount every point of a run from its ledger. Exit with 1 if the counts do not balance.')
  .argument('[RUN]', 'Run ID, key, name, directory, or latest', 'latest')
  .option('--json', 'Print one JSON object')
  .addHelpText('after', `
Points per rank and attempt: logged = admitted + lost + pending
  logged      accepted by log()
  admitted    stored in the ledger
  lost        dropped for lack of space, or still being copied from a device when the process was killed
  pending     not yet received by the aggregator
  duplicates  stored in the ledger more than once
  refused     invalid values that log() did not accept; not included in logged
  unmatched   admitted from calls without a step that match no call of a lower rank; counted as rejected

Points per backend: admitted = delivered + superseded + thinned + rejected + pending
  delivered   part of a row that the backend accepted
  superseded  replaced by a later value before delivery
  thinned     skipped by the backend's downsampling rule
  rejected    permanently rejected, or part of no row
  pending     not yet accepted by the backend
  resent      sent again because the outcome of a request was unknown

Artifact versions and aliases that were not stored are listed by name. They do not affect the exit status.

Example:
  rankzero audit latest --json`)
  .action(async (run: string, flags: Flags) => {
    const found = findRunOrFault(dirOf(flags), run)
    const blocked = blockedByDisk(found)
    const { openToRead } = await import('../query/index.ts')
    const { audit, lessThanShown } = await import('../query/status/audit.ts')
    const { assetsIn } = await import('../query/streams/asset-reader.ts')
    const { withoutFiles } = await import('../reader/missing-assets.ts')
    const line = progress()
    const ledger = openOrFault(() => openToRead(found.dir), blocked)
    try {
      // Read first: what is admitted meanwhile is no contradiction.
      const picture = readStatus(found.dir)
      const books = audit(ledger, (entries) => line.show(`rankzero: ${count(entries)} batches counted`))
      books.problems = books.problems.concat(lessThanShown(books, picture))
      books.balanced = books.problems.length === 0
      const hasNoAssets = picture?.state === 'ended' && picture.assets === undefined
      const missing = withoutFiles(found.dir, () => hasNoAssets ? [] : assetsIn(ledger))
        .map(({ name, step, rank, host, sha256 }) => ({ name, step, rank, host, sha256 }))
      if (missing.length > 0) [books.missingFiles, books.complete] = [missing, false]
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
  const rest = books.complete ? 'nothing pending' : 'data is still pending'
  const role = roleColumn(books.ranks)
  const ranks = books.ranks.map((one) => [
    ...role.cell(one), ...one.derivedFrom ? [null, null, 'derived'] : [one.rank, one.attempt, one.state],
    ...[one.logged, one.admitted, one.lost, one.pending, one.duplicates, one.refused].map(count),
    one.estimated === true ? 'estimated' : '', one.instance.slice(0, 8),
  ])
  const backends = books.backends.map((one) => [
    one.name,
    ...[one.delivered, one.superseded, one.thinned, one.rejected, one.pending, one.resent].map(count),
  ])
  return [
    `${style('bold', books.run)}  ${books.status ?? 'not ended'}: point counts are ${verdict}, ${rest}\n`,
    ...books.fault === undefined ? [] : [`${style('red', 'fault')}  ${books.fault}; ${books.remedy}\n`],
    ...books.problems.map((problem) => `${style('red', 'problem')}  ${problem}\n`),
    ...(books.artifactProblems ?? []).map(({ message }) => `${style('red', message)}\n`),
    ...(books.missingFiles ?? []).map(({ name, step, rank, host }) => `${style('red', 'missing')}  ${name}`
      + `${step === null ? '' : ` at step ${step}`}, logged by rank ${rank} on ${host}\n`),
    ...books.ranks.flatMap(({ role: name, rank, attempt, underway }) => underway === undefined ? []
      : [`${rankLabel(name, rank)}, attempt ${attempt}: ${plural(underway, 'lost point')} `
        + `${underway === 1 ? 'was' : 'were'} still being copied from a device `
        + 'when the process was killed\n']),
    ...books.ranks.flatMap(({ role: name, rank, attempt, unmatched }) => unmatched === undefined ? []
      : [`${rankLabel(name, rank)}, attempt ${attempt}: ${plural(unmatched, 'unmatched point')}, `
        + 'in no row and counted as rejected\n']),
    '\n',
    table([...role.head, ...RANK_COLUMNS], ranks),
    '\n',
    table(BACKEND_COLUMNS, backends),
    ...books.backends.flatMap(({ name, assets, versions }) =>
      Object.entries({ asset: assets, version: versions }).flatMap(([what, files]) => files === undefined ? []
        : [`\n${name}: ${plural(files.logged, what)} = ${count(files.delivered)} delivered + `
          + `${count(files.rejected)} rejected + ${count(files.pending)} pending\n`])),
  ].join('')
}
