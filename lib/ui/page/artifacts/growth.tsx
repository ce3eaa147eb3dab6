/** The chart of stored bytes over time, beside the bytes that runs have logged. */
import type { JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import { greatest } from '../../../base/extremes.ts'
import type { Growth } from '../../artifacts/types.ts'
import { axisStyle, HEIGHT_PX, styleOf } from '../plot.ts'
import { dateTime, size } from '../words.ts'

/** Ticks at powers of two are round numbers of KiB, MiB and GiB. */
const BYTE_TICKS = Array.from({ length: 53 }, (_, power) => 2 ** power)
/** The lines begin at zero before the first change and go on after the last, so that both steps are seen. */
const [MARGIN_PART, MARGIN_MIN_MS] = [0.03, 5000]
const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000]
/** Where so many times more is logged than stored, the stored bytes look flat and get a second chart. */
const FLAT_RATIO = 4

export const GrowthCharts = (growth: Growth): JSX.Element => (
  <div class="beside">
    {growth.logged.at(-1)! > FLAT_RATIO * greatest(growth.stored)
      && <Chart {...growth} hasLogged={false} />}
    <Chart {...growth} hasLogged />
  </div>
)

function Chart({ at, stored, logged, hasLogged }: Growth & { hasLogged: boolean }): JSX.Element {
  const place = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | null>(null)
  const [pointed, setPointed] = useState<number | null>(null)
  useEffect(() => {
    const box = place.current!
    const options = optionsOf(box.clientWidth, hasLogged, setPointed)
    const drawn = plot.current = new uPlot(options, [[], [], []], box)
    const resize = new ResizeObserver(() => drawn.setSize({ width: box.clientWidth, height: HEIGHT_PX }))
    resize.observe(box)
    return () => {
      resize.disconnect()
      drawn.destroy()
    }
  }, [])
  useEffect(() => {
    const margin = Math.max(MARGIN_MIN_MS, (at.at(-1)! - at[0]!) * MARGIN_PART)
    const lines = [logged, stored].map((bytes) => [0, ...bytes, bytes.at(-1)!])
    plot.current!.setData([[at[0]! - margin, ...at, at.at(-1)! + margin], ...lines])
  }, [at])
  const shown = Math.max(0, Math.min(at.length, pointed ?? Infinity) - 1)
  return (
    <div class="chart growth">
      <h3>
        <span><i class="stored" /> stored</span> <b>{size(stored[shown]!)}</b>
        {hasLogged && <><span><i class="logged" /> logged</span> <b>{size(logged[shown]!)}</b></>}
        <small>{dateTime(at[shown]!)}</small>
      </h3>
      <div class="plot" ref={place} role="img" aria-label="bytes over time" />
    </div>
  )
}

function optionsOf(width: number, hasLogged: boolean, point: (index: number | null) => void): uPlot.Options {
  const line = { paths: uPlot.paths.stepped!({ align: 1 }), points: { show: false }, width: 1.6 }
  return {
    width, height: HEIGHT_PX, ms: 1, legend: { show: false }, padding: [8, 36, 0, 0],
    cursor: { y: false, drag: { x: false, y: false } },
    scales: { y: { range: (_, _min, max) => [0, Math.max(1, max) * 1.05] } },
    series: [
      {},
      { ...line, stroke: () => styleOf('--single'), dash: [5, 4], show: hasLogged },
      { ...line, stroke: () => styleOf('--line'), fill: () => styleOf('--band') },
    ],
    axes: [
      { ...axisStyle(), size: 26, space: 110, values: (_, ticks) => timeLabels(ticks) },
      { ...axisStyle(), size: 68, incrs: BYTE_TICKS, values: (_, ticks) => ticks.map(size) },
    ],
    hooks: { setCursor: [({ cursor }) => point(cursor.idx ?? null)] },
  }
}

function timeLabels(ticks: readonly number[]): string[] {
  const gap = ticks[1]! - ticks[0]!
  const format = gap < MINUTE_MS ? '{HH}:{mm}:{ss}'
    : gap < DAY_MS ? '{MMM} {D} {HH}:{mm}' : '{YYYY}-{MM}-{DD}'
  return ticks.map((tick) => uPlot.fmtDate(format)(new Date(tick)))
}
