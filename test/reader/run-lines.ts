import type { RunLine } from '../../lib/ui/types.ts'

/** A finished run as the dashboard receives it. */
export const runLine = (id: string, more: Partial<RunLine> = {}): RunLine => ({
  id,
  run: id,
  state: 'ended',
  status: 'finished',
  project: 'p',
  name: '',
  group: null,
  tags: [],
  notes: null,
  startedAt: 0,
  durationMs: 0,
  ranks: 1,
  points: 0,
  verdict: { is: 'good', text: '' },
  metrics: [],
  params: {},
  ...more,
})
