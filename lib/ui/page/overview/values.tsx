/** Hyperparameters, summary values and other named values, as a searchable tree. */
import type { JSX } from 'preact'
import { flattened, textOf } from '../../../reader/core-filter-fields.ts'
import type { ParamStatus } from '../../../record/run-status.ts'
import { Facts, ListCard } from './parts.tsx'

interface Row {
  /** Nested keys are joined with dots. */
  key: string
  text: string
  /** What ranks have, where they disagree. */
  byRank?: string | undefined
}

/** A name and its dot. A decimal point, as in `top0.5`, or a dot in a sentence starts no group. */
const PREFIX = /^[\p{L}\p{N}_/-]+\.(?!(?<=\d\.)\d)(?=\S)/u

const shownText = (value: unknown): string => (value === '' ? '""' : textOf(value))

function rowsOf({ key, value, divergence }: ParamStatus): Row[] {
  const ofRanks = (divergence ?? []).map((one) => ({ ...one, values: flattened({ [key]: one.value }) }))
  return [...flattened({ [key]: value })].map(([path, leaf]) => {
    const text = shownText(leaf)
    const texts = ofRanks.map(({ values }) => shownText(values.get(path)) || 'not set')
    const byRank = ofRanks.map(
      ({ ranks }, at) => `${/[-,]/.test(ranks) ? 'ranks' : 'rank'} ${ranks}: ${texts[at]}`,
    )
    return { key: path, text, byRank: texts.some((one) => one !== text) ? byRank.join('; ') : undefined }
  })
}

const valueOf = ({ text, byRank }: Row): JSX.Element => (
  <>
    <code>{text}</code>
    {byRank !== undefined && <small class="overview-differs">Differs by rank ({byRank})</small>}
  </>
)

/** `from`: the length of the prefix that all keys of `rows` share. */
function Tree({ rows, from }: { rows: readonly Row[]; from: number }): JSX.Element {
  const groups = Map.groupBy(rows, ({ key }) => PREFIX.exec(key.slice(from))?.[0] ?? '')
  const leaves = groups.get('') ?? []
  groups.delete('')
  return (
    <>
      <Facts facts={leaves.map((row) => [row.key.slice(from), valueOf(row)])} />
      {[...groups].map(([prefix, inner]) => (
        <details key={prefix} open>
          <summary>{prefix.slice(0, -1)}</summary>
          <Tree rows={inner} from={from + prefix.length} />
        </details>
      ))}
    </>
  )
}

export const Values = ({ title, of = [] }: { title: string; of?: readonly ParamStatus[] }): JSX.Element => (
  <ListCard
    title={title}
    rows={of.flatMap(rowsOf)}
    textOf={({ key, text }) => `${key} ${text}`}
    // The key reopens collapsed groups when a search begins.
    show={(rows, isSearching) => <Tree key={isSearching} rows={rows} from={0} />}
  />
)
