/** Merged histograms and confusion matrices as files of Comet's own types. */
import { describe, expect, it } from 'vitest'
import { fileOf } from '../../lib/backend/comet/core-counts.ts'
import { COMET_CLASSES_MAX } from '../../lib/backend/comet/limits.ts'
import { histogramOf } from '../../lib/record/histogram.ts'

const of = { n: 1, time: 0, name: 'w', step: 3, ranks: [0, 2] }
const histogram = (values: number[]): ReturnType<typeof fileOf> =>
  fileOf({ ...of, type: 'histogram', ...histogramOf(values) })

describe('a file for Comet', () => {
  it('adds up what is in one bin, and is none where nothing was finite', () => {
    const file = histogram([1, 1, 2, NaN])!
    const { index_values: values } = JSON.parse(file.text) as { index_values: [number, number][] }
    expect(values.map(([, count]) => count)).toEqual([2, 1])
    expect(file.asset).toMatchObject({ name: 'w', type: 'histogram3d', step: 3, size: file.text.length })
    const none = fileOf({ ...of, type: 'confusion', labels: ['a'], cells: [] })
    expect([histogram([NaN]), none]).toEqual([null, null])
  })

  it('has a whole matrix, unless that is more than a page shows', () => {
    const cells = [0, 1, 5]
    const file = fileOf({ ...of, name: 'val.json', type: 'confusion', labels: ['a', 'b'], cells })!
    expect(file.asset.name).toBe('val.json')
    const matrix = [[0, 5], [0, 0]]
    expect(JSON.parse(file.text)).toMatchObject({ title: 'val', labels: ['a', 'b'], matrix })
    const labels = Array.from({ length: COMET_CLASSES_MAX + 1 }, (_, i) => `${i}`)
    expect(() => fileOf({ ...of, type: 'confusion', labels, cells })).toThrow('w has 1001 classes')
  })
})
