/** At most `most` metrics, in their order. Large families, such as one norm per layer, are cut first. */
export function mainMetrics<Row extends { metric: string }>(rows: readonly Row[], most: number): Row[] {
  const families = [...Map.groupBy(rows, ({ metric }) => metric.replace(/\d+/g, '0')).values()]
  const kept = new Set(
    families
      .sort((a, b) => a.length - b.length)
      .flat()
      .slice(0, most),
  )
  return rows.filter((row) => kept.has(row))
}
