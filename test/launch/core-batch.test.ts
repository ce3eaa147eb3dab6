import { expect, it } from 'vitest'
import { whyStopped } from '../../lib/launch/signals/core-batch.ts'

/** What Slurm 22 says of a job between its SIGTERM and its end. */
const job = (state: string, reason: string, restarts: number, more = ''): string =>
  `JobId=3 JobName=Restarts=9 UserId=root(0) JobState=${state} Reason=${reason} Dependency=(null) Requeue=1 `
  + `Restarts=${restarts} BatchFlag=1 ExitCode=0:15 RunTime=00:01:10 TimeLimit=00:01:00 `
  + `EndTime=2026-12-18T04:48:06 ${more} Deadline=N/A\n`

it.each([
  ['its time limit', job('COMPLETING', 'TimeLimit', 0), 0, 'time limit'],
  ['its time limit, when it is over', job('TIMEOUT', 'None', 0), 0, 'time limit'],
  ['a more urgent job', job('COMPLETING', 'None', 0,
    'PreemptEligibleTime=2026-12-18T04:47:00 PreemptTime=2026-12-18T04:48:06'), 0, 'preemption'],
  ['nobody but its user', job('COMPLETING', 'None', 0,
    'PreemptEligibleTime=2026-12-18T04:47:00 PreemptTime=None'), 0, undefined],
  ['a requeue', job('COMPLETING', 'None', 1), 0, 'requeue'],
  ['its user, after a requeue', job('COMPLETING', 'None', 1), 1, undefined],
  ['somebody, where scontrol says nothing', '', 0, undefined],
])('a job is stopped by %s', (_, text, restarts, by) => {
  expect(whyStopped(text, restarts)).toBe(by)
})
