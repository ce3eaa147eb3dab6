/** Which steps outside a chart get an axis value. */
import { expect, it } from 'vitest'
import type { Finding } from '../../lib/record/diagnosis.ts'
import { axisOfRole, isSuperseded } from '../../lib/ui/model/core-axis.ts'
import { findingSummary } from '../../lib/record/finding-text.ts'
import { loggedStepOf } from '../../lib/ui/model/core-moments.ts'

// Each metric is `name:axis:role`.
it.each([
  ['loss:x acc:x x', undefined, 'x'],
  ['loss:x acc:x x', 'default', 'x'],
  ['loss acc:x x', undefined, null],
  ['loss:y acc:x x', undefined, null],
  ['', undefined, null],
  ['loss:x:learner x::learner reward::actor', 'learner', 'x'],
  ['loss:x:learner x::learner reward::actor', 'actor', null],
  ['loss:x:learner x::learner', undefined, null],
])('the metrics "%s" give the role %s the axis %s', (all, asked, axis) => {
  const metrics = (all.match(/\S+/g) ?? []).map((one) => {
    const [metric = '', stepMetric, role] = one.split(':')
    return { metric, role, stepMetric: stepMetric || undefined, step: 0, value: 0 }
  })
  expect(axisOfRole({ metrics }, asked)).toBe(axis)
})

it.each([
  [{ step: 31, at: 99 }, true],
  [{ step: 30, at: 99 }, false],
  [{ step: 31, at: 101 }, false],
  [{ step: 31, at: 99, role: 'actor' }, false],
  [{ step: 31 }, false],
])('a rewind to step 30 at time 100 supersedes %o: %s', (logged, expected) => {
  expect(isSuperseded({ rewinds: [{ role: 'default', step: 30, at: 100 }] }, logged)).toBe(expected)
})

it.each([
  ['alert:1', undefined, 37],
  ['nonfinite:logged:default', undefined, 37],
  ['straggler:logged:a', undefined, 37],
  ['crash:a', { lastStep: 37 }, 37],
  ['crash:a', { lastStep: 3 }, undefined],
  ['nonfinite:a', undefined, undefined],
  ['hang:a', undefined, undefined],
])('the finding %s with failure %o names the stored step %s', (id, failure, step) => {
  expect(loggedStepOf({ id, kind: id.split(':')[0], step: 37, failure } as Finding)?.step).toBe(step)
})

it.each([
  ['logged', 37, 'step 37'],
  ['optimizer', undefined, 'optimizer step 37'],
  ['trainer', undefined, 'trainer step 37'],
])('a finding that counts %s steps names the stored step %s', (stepCounter, step, text) => {
  const finding = {
    id: 'crash:a',
    kind: 'crash',
    ranks: [0],
    step: 37,
    stepCounter,
    failure: { lastStep: 37 },
  }
  expect(loggedStepOf(finding as Finding)?.step).toBe(step)
  expect(findingSummary(finding as Finding)).toBe(`crash: rank 0, ${text}`)
})
