/** The rules for W&B's addresses, responses and variables. */
import { expect, it } from 'vitest'
import { EXTRA_HEADERS, extraHeadersOf } from '../../lib/backend/wandb/core-headers.ts'
import { lastStepOf, siteOf, StopButton } from '../../lib/backend/wandb/live/core-service.ts'
import { quotaPauseOf } from '../../lib/http/core-answer.ts'
import { secretsOf } from '../../lib/record/secret-names.ts'

it.each([
  ['https://api.wandb.ai', 'https://wandb.ai'],
  ['https://api.forge.coreweave.com', 'https://forge.coreweave.com/wandb'],
  ['https://forge.coreweave.com/api/wandb', 'https://forge.coreweave.com/wandb'],
  ['https://api.tracker.example:8443', 'https://app.tracker.example:8443'],
  ['http://localhost:8080', 'http://localhost:8080'],
])('links the runs of %s to %s', (root, site) => {
  expect(siteOf(root)).toBe(site)
})

it.each([
  ['a current tail', ['{"loss":NaN,"_step":90}'], '{"_step":80}', 10, 90],
  ['a stale tail', ['{"_step":40}'], '{"loss":NaN, "_step": 90}', 10, 90],
  ['an empty tail', [], '{"global_step":500}', 10, 9],
  ['a summary without lines', [], '{"_step":90}', 0, -1],
])('finds the last step from %s', (_, tail, summaryMetrics, count, step) => {
  expect(lastStepOf({ historyTail: JSON.stringify(tail), summaryMetrics }, count)).toBe(step)
})

// The flags of successive responses are 1, 0 or absent. An x is a stop request.
it.each([
  [true, '111', 'x..'],
  [true, '0101', '.x.x'],
  [false, '--1', '..x'],
  [false, '11-1', '....'],
  [false, '101', '..x'],
])('in a run that is new: %s, the stop flags %s give %s', (isNew, flags, requests) => {
  const button = new StopButton(isNew)
  const seen = flags.split('').map((flag) => {
    button.see(flag === '-' ? undefined : flag === '1')
    return button.take() ? 'x' : '.'
  })
  expect(seen.join('')).toBe(requests)
})

it.each([
  ['0', '1.5', 1500],
  ['3', '60', 0],
  [undefined, '60', 0],
  ['0', 'soon', 0],
])('with %s requests left for %s seconds, pauses for %i ms', (remaining, reset, ms) => {
  const headers = { 'ratelimit-remaining': remaining, 'ratelimit-reset': reset }
  expect(quotaPauseOf({ status: 200, headers, body: null, text: '' })).toBe(ms)
})

it.each(['X-Gate: a', '["a"]', 'null', '{"X-Gate":1}', '{"X Gate":"a"}', '{"X-Gate":"a\\r\\nHost: b"}'])(
  'refuses the extra headers %s',
  (json) => {
    expect(extraHeadersOf({ [EXTRA_HEADERS]: json })).toBeNull()
  },
)

it('knows a token in the extra headers as a secret of the environment', () => {
  const token = 'gate0123456789abcdef'
  const json = JSON.stringify({ 'X-Gate': `Bearer ${token}`, 'X-Team': 'vision' })
  expect(secretsOf({ [EXTRA_HEADERS]: json })).toEqual([`Bearer ${token}`, token])
})
