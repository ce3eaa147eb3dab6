/**
 * Merges segments into one Parquet file, in which each is a row group.
 *
 * Their bytes are copied unchanged, and a new footer points into them. Row groups must agree on one schema,
 * so a column that a segment lacks, or has in a narrower type, is added after them.
 */
import { present } from '../base/assert.ts'
import { greatest, least } from '../base/extremes.ts'
import { completed, footerOf, widened, type Footer, type Schema } from '../derived/parquet-join.ts'
import { encodeFooter } from '../derived/parquet.ts'
import {
  mergedName,
  RENAMED_KEY,
  type MergedSegments,
  type SegmentFile,
  type StepRange,
} from '../derived/segment-schema.ts'
import { BundleWriter } from './bundles.ts'
import { MERGED_CHUNKS_MAX } from './limits.ts'
import type { Pass } from './part.ts'

interface Copied {
  segment: SegmentFile
  base: number
  footer: Footer
}

/** Merges as many of the first segments as one footer can describe, and at least one. */
export function mergeSegments(
  pass: Pass,
  due: readonly SegmentFile[],
): { bundle: MergedSegments; count: number } {
  const { first } = present(due[0], 'a merge has a segment')
  const out = new BundleWriter<SegmentFile>(pass, mergedName(first))
  const copies: Copied[] = []
  let schema: Schema = new Map()
  for (const segment of due) {
    const data = pass.read(segment)
    const footer = footerOf(data)
    const wider = widened(schema, footer)
    if (wider === null || (copies.length > 0 && wider.size * copies.length > MERGED_CHUNKS_MAX)) break
    schema = wider
    copies.push({ segment, base: out.bytes, footer })
    out.add(segment, data)
  }
  const groups = copies.flatMap((copy) =>
    copy.footer.row_groups.map((own) => {
      const place = { base: copy.base, end: out.bytes }
      const { group, added } = completed(own, schema, () => pass.read(copy.segment), place)
      out.append(added)
      return group
    }),
  )
  const metadata = { [RENAMED_KEY]: JSON.stringify(Object.fromEntries(copies.flatMap(renamedIn))) }
  const bundle: MergedSegments = {
    ...out.finish(encodeFooter([...schema.values()], groups, metadata)),
    first,
    last: greatest(out.parts.map(({ last }) => last)),
    records: out.parts.reduce((sum, { records }) => sum + records, 0),
    steps: spanOf(out.parts.flatMap(({ steps }) => steps ?? [])),
    systemSteps: spanOf(out.parts.flatMap(({ systemSteps }) => systemSteps ?? [])),
  }
  return { bundle, count: copies.length }
}

const spanOf = (steps: readonly number[]): StepRange | null =>
  steps.length === 0 ? null : [least(steps), greatest(steps)]

function renamedIn({ footer }: Copied): [string, unknown][] {
  const json = footer.key_value_metadata?.find(({ key }) => key === RENAMED_KEY)?.value
  return Object.entries(JSON.parse(json ?? '{}') as Record<string, unknown>)
}
