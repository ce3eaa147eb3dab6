/** Backend otlp: what OpenTelemetry's variables mean, and which buckets a histogram has. */
import { describe, expect, it, test } from 'vitest'
import { pairsOf } from '../../lib/backend/otlp/core-attributes.ts'
import { itemsOfCounts, metricsBody, nanos } from '../../lib/backend/otlp/core-metrics.ts'
import { placesOf, whyGrpc, whyUnusable } from '../../lib/backend/otlp/core-places.ts'
import type { StreamCounts } from '../../lib/backend/port.ts'
import { histogramOf } from '../../lib/record/histogram.ts'

describe('addresses', () => {
  const none = { otlpUrl: null, otlpEndpoint: null, otlpMetricsEndpoint: null, otlpLogsEndpoint: null }
  const at = (root: string) => ({ metrics: `${root}/v1/metrics`, logs: `${root}/v1/logs` })

  test.each([
    [{}, { metrics: '', logs: '' }],
    [{ otlpEndpoint: 'http://a:4318/' }, at('http://a:4318')],
    [{ otlpEndpoint: 'https://a/otlp' }, at('https://a/otlp')],
    // That of one kind is taken as it is.
    [{ otlpEndpoint: 'http://a', otlpLogsEndpoint: 'http://b/x' }, { ...at('http://a'), logs: 'http://b/x' }],
    [{ otlpUrl: 'http://c', otlpEndpoint: 'http://a', otlpMetricsEndpoint: 'http://b/x' }, at('http://c')],
    [{ otlpUrl: 'http://c/v1/metrics' }, at('http://c')],
  ])('%j', (settings, places) => {
    expect(placesOf({ ...none, ...settings })).toEqual(places)
  })

  it('that cannot be called are named with a remedy, and without their password', () => {
    for (const address of ['', 'a:4318', 'grpc://a', 'http://', 'http://ada:word@a', 'http://a?key=word']) {
      const { what, remedy } = whyUnusable(address)!
      expect(what + remedy).toMatch(/RANKZERO_OTLP_URL|OTEL_EXPORTER_OTLP_HEADERS/)
      expect(what + remedy).not.toContain('word@')
    }
    expect(whyUnusable('http://a:4318')).toBeNull()
    expect(whyGrpc('http://a:4317/v1/metrics')!.remedy).toBe('set RANKZERO_OTLP_URL=http://a:4318')
    expect(whyGrpc('http://a:4318/v1/metrics')).toBeNull()
  })
})

test('lists of pairs are percent-encoded', () => {
  expect(pairsOf('a=1, b%20c = x%3Dy%2Cz ,d=e=f==,')).toEqual([['a', '1'], ['b c', 'x=y,z'], ['d', 'e=f==']])
  expect(pairsOf('Authorization=Basic 100%')).toEqual([['Authorization', 'Basic 100%']])
  expect(pairsOf('')).toEqual([])
  expect(pairsOf('key')).toBeNull()
  expect(pairsOf('=value')).toBeNull()
})

test('each value of a histogram is in the bucket that it belongs to', () => {
  // None is a power of two, which may be in either of its neighbours.
  const values = Array.from({ length: 2000 }, (_, i) => Math.sin(i) * 1.7 ** (i % 20) + 1e-9)
  const each = { type: 'histogram', n: 1, name: 'w', step: 7, time: 5, ranks: [0], ...histogramOf(values) }
  const body = JSON.parse(metricsBody(itemsOfCounts(each as StreamCounts), { resource: [], point: [] }))
  const [point] = body.resourceMetrics[0].scopeMetrics[0].metrics[0].exponentialHistogram.dataPoints
  const { zeroThreshold, zeroCount, positive, negative } = point
  expect(Number(zeroCount)).toBe(values.filter((value) => Math.abs(value) <= zeroThreshold).length)
  for (const [sign, { offset, bucketCounts }] of [[1, positive], [-1, negative]] as const) {
    const beyond = values.map((value) => value * sign).filter((value) => value > zeroThreshold)
    bucketCounts.forEach((count: string, i: number) => {
      const [low, high] = [2 ** (offset + i), 2 ** (offset + i + 1)]
      expect(Number(count)).toBe(beyond.filter((value) => value > low && value <= high).length)
    })
  }
})

test('a fractional time is a whole number of nanoseconds', () => {
  expect(nanos(1000.75)).toBe('1001000000')
})
