/** Finds the formats in an unpacked fixture, without the readers in lib/, which may migrate them. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { textsIn } from './texts.ts'

const SQLITE_USER_VERSION_AT = 60
const JOURNAL_VERSION_AT = 8

/** The last `loss` of the interrupted run, which only its journal has. */
const UNDELIVERED = Buffer.from(Float64Array.of(108).buffer)

/** A spool entry of type 2, up to the version of its batch. */
const SPOOLED_BATCH = 'RZSP[^]{4}\x02\0\0\0RB([^])'

const MARKERS: [format: string, file: RegExp, text: RegExp][] = [
  ['Parquet segments', /^runs\/.*\/points\/\d+\.parquet$/, /loss[^]*PAR1/],
  ['row tables', /^runs\/.*\/rows\/\d+\.parquet$/, /loss[^]*PAR1/],
  ['run edits', /\/edits\.json$/, /renamed/],
  ['checkpoint states', /^state-0\.json$/, /"rankzero"/],
  ['saved views', /\.views\.json$/, /"weekly".*pinned/],
  ['project workspaces', /\.viewer-\w+\.json$/, /"project:.*:sections"/],
  ['stored cuts', /^runs\/.*\/ledger\.sqlite$/, /cut[^]{1,6}\{"/],
  ['bucket reservations', /^bucket\/.*\/\.artifacts\/index\.json$/, /"pending\\":\[\{/],
  ['call results', /^runs\/.*\/ledger\.sqlite$/, /calls[^]{1,4}[0-9a-f]{32}/],
  ['stops', /^runs\/.*\/ledger\.sqlite$/, /"type": ?"stopped"/],
  ['Comet passes', /^runs\/.*\/ledger\.sqlite$/, /cometEpoch/],
  ['Comet labels', /^offline\/.*\/ledger\.sqlite$/, /cometLabel/],
  ['standby journals', /\.standby-\w+\.jnl$/, /baseline/],
  ['inboxes', /^bucket\/.*\/inbox\//, /score/],
]

export function* formatsIn(dir: string): Generator<string> {
  for (const [file, text] of textsIn(dir)) {
    const bytes = readFileSync(join(dir, file))
    if (file.endsWith('.jnl') && bytes.includes(UNDELIVERED))
      yield `journal ${bytes.readUInt32LE(JOURNAL_VERSION_AT)}`
    if (file.endsWith('.spool')) yield `wire ${new RegExp(SPOOLED_BATCH).exec(text)?.[1]?.charCodeAt(0)}`
    if (file.endsWith('/ledger.sqlite')) yield `ledger ${bytes.readUInt32BE(SQLITE_USER_VERSION_AT)}`
    if (file.endsWith('/registry.sqlite'))
      yield `artifact registry ${bytes.readUInt32BE(SQLITE_USER_VERSION_AT)}`
    if (file.includes('/.heads/')) yield `bucket ${/"format":(\d+)/.exec(text)?.[1]}`
    if (/\/wandb\/.*\/position\.json$/.test(file)) yield `W&B position ${/"format":(\d+)/.exec(text)?.[1]}`
    for (const [format, name, marker] of MARKERS) if (name.test(file) && marker.test(text)) yield format
  }
}
