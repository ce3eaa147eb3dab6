import { describe, expect, it } from 'vitest'
import type { MemberEnd, Seen } from '../../lib/session/core-ends.ts'
import { finalStatus } from '../../lib/session/core-status.ts'
import { commandExit, gone, member, workerExit } from './members.ts'

const status = (members: MemberEnd[], seen: Seen[] = [], worldSize = 2): ReturnType<typeof finalStatus> =>
  finalStatus({ worldSize, members, seen })

describe('final status', () => {
  it('is finished when every rank ended with 0', () => {
    expect(status([member(0), member(1)])).toEqual({ status: 'finished', failed: [], stopped: null })
  })

  it('is failed and names the rank, host, pid, signal and last step of a killed worker', () => {
    const { status: s, failed } = status([member(0), member(1, gone({ signal: 'SIGKILL' }))])
    expect(s).toBe('failed')
    expect(failed).toMatchObject([
      { rank: 1, host: 'h', pid: 101, exit: null, signal: 'SIGKILL', lastStep: 9, recovered: false },
    ])
  })

  it('takes the exit status from the parent when end() was called long before the exit', () => {
    const early = member(1, { endRecord: { exit: null, logged: 1, refused: 0 } })
    expect(status([member(0), early], [workerExit(1, { exit: 3 })])).toMatchObject({
      status: 'failed',
      failed: [{ exit: 3, cause: 'parent' }],
    })
  })

  it('is failed when a worker crashes after its end record', () => {
    const seen = [workerExit(1, { exit: null, signal: 'SIGABRT' })]
    expect(status([member(0), member(1)], seen)).toMatchObject({ status: 'failed', failed: [{ rank: 1 }] })
  })

  it('does not count a worker that we stopped after another one failed', () => {
    const members = [member(0, gone({ signal: 'SIGTERM' })), member(1, gone({ signal: 'SIGKILL' }))]
    const seen = [
      workerExit(0, { exit: null, signal: 'SIGTERM', stopped: true }),
      workerExit(1, { exit: null, signal: 'SIGKILL' }),
    ]
    expect(status(members, seen).failed.map((f) => f.rank)).toEqual([1])
  })

  const started = (at: number): Seen => ({ host: 'h', at, event: { type: 'started', command: '', nproc: 2 } })
  const signal: Seen = { host: 'h', at: 4000, event: { type: 'signal', signal: 'SIGTERM' } }
  const again = (end: object) =>
    member(0, { ...gone(end), attempt: 2, pid: 200, startedAt: 3000, endedAt: 3900 })
  it.each([
    ['before any rank has joined', [], [started(0), started(2500), signal], 'killed'],
    ['after one has joined', [again({ signal: 'SIGTERM' })], [signal], 'killed'],
    ['past its supervisor', [again({ signal: 'SIGTERM' })], [], 'killed'],
    ['after another crash', [again({ exit: 1 })], [signal], 'failed'],
    ['without a next attempt', [], [started(0), signal], 'failed'],
  ])('after a crash, a next attempt that is stopped %s', (_, second, seen, expected) => {
    const first = [member(0, gone({ signal: 'SIGTERM' })), member(1, gone({ exit: 1 }))]
    expect(status([...first, ...second], seen).status).toBe(expected)
  })

  it('is killed instead of finished when SIGTERM has interrupted the last attempt of a rank', () => {
    const interrupted = member(0, { endRecord: { exit: 0, logged: 1, refused: 0, interrupted: true } })
    const event = { type: 'signal', signal: 'SIGTERM', by: 'preemption' } as const
    const retry = member(0, { attempt: interrupted.attempt + 1, instance: 'retry', pid: 200 })
    expect(status([interrupted, member(1)])).toMatchObject({ status: 'killed', failed: [] })
    expect(status([interrupted, member(1)], [{ host: 'h', at: 1, event }]).status).toBe('preempted')
    expect(status([interrupted, member(1, gone({ signal: 'SIGKILL' }))]).status).toBe('failed')
    expect(status([interrupted, member(1, gone({ exit: 130 }))], [commandExit(143)]).status).toBe('killed')
    expect(status([interrupted, member(1)], [commandExit(1)]).status).toBe('failed')
    expect(status([member(0), member(1, gone({ exit: 130 }))]).status).toBe('failed')
    expect(status([interrupted, retry, member(1)]).status).toBe('finished')
  })

  it('is killed when a signal came to the supervisor', () => {
    const seen: Seen[] = [{ host: 'h', at: 1, event: { type: 'signal', signal: 'SIGTERM' } }]
    expect(status([member(0, gone({ signal: 'SIGTERM' }))], seen, 1).status).toBe('killed')
  })

  it('is killed when every rank was told to go, past the supervisor (scancel), but not when one was', () => {
    const told = [0, 1].map((rank) => member(rank, gone({ signal: 'SIGTERM' })))
    expect(status(told, [commandExit(143)]).status).toBe('killed')
    expect(status(told.slice(0, 1), [commandExit(143)]).status).toBe('failed')
    const died = member(1, gone({ signal: 'SIGKILL' }))
    expect(status([told[0]!, died], [commandExit(143)]).status).toBe('failed')
  })

  it('is failed when a launcher stopped all others after a failure, and their supervisors with them', () => {
    const members = [member(0, gone({ signal: 'SIGTERM' })), member(1, gone({ signal: 'SIGKILL' }))]
    const signal: Seen = { host: 'h', at: 1700, event: { type: 'signal', signal: 'SIGTERM' } }
    const died = workerExit(1, { exit: null, signal: 'SIGKILL' })
    const stopped = { ...workerExit(0, { exit: null, signal: 'SIGTERM' }), at: 1710 }
    const ended = status(members, [died, signal, stopped])
    expect(ended).toMatchObject({ status: 'failed', failed: [{ rank: 1 }, { rank: 0 }] })
    expect(status(members, [{ ...died, at: 1800 }, signal, stopped]).status).toBe('killed')
  })

  it('is killed by Ctrl-C, also when its supervisor saw the ranks go before it heard of it itself', () => {
    const interrupt: Seen = { host: 'h', at: 1700, event: { type: 'signal', signal: 'SIGINT' } }
    const members = [0, 1].map((rank) => member(rank, gone({ signal: 'SIGINT' })))
    const exits = [0, 1].map((rank) => ({ ...workerExit(rank, { exit: null, signal: 'SIGINT' }), at: 1600 }))
    expect(status(members, [...exits, interrupt, commandExit(130)]).status).toBe('killed')
    const broke = { ...workerExit(1, { exit: 1 }), at: 1600 }
    const one = [members[0]!, member(1, gone({ exit: 1 }))]
    expect(status(one, [exits[0]!, broke, interrupt]).status).toBe('failed')
  })

  it('is finished after a restart that went well, with the failure listed as recovered', () => {
    const members = [
      member(0, gone({ signal: 'SIGKILL' })),
      member(0, { attempt: 2, pid: 200, instance: 'i0b' }),
    ]
    const result = status(members, [], 1)
    expect(result.status).toBe('finished')
    expect(result.failed).toMatchObject([{ recovered: true }])
  })

  it('is partial when a rank never joined, or left without a trace', () => {
    expect(status([member(0)]).status).toBe('partial')
    expect(status([member(0), member(1, gone({ cause: 'unknown' }))]).status).toBe('partial')
  })

  it('is finished when only rank 0 had a logger, and the others are known to have left with 0', () => {
    expect(status([member(0)], [commandExit(0)], 4).status).toBe('finished')
    const exits = [1, 2, 3].map((rank) => workerExit(rank, {}))
    expect(status([member(0)], exits, 4).status).toBe('finished')
    expect(status([member(0)], exits.slice(1), 4).status).toBe('partial')
    expect(status([member(0)], [workerExit(1, { exit: 1 }), ...exits.slice(1)], 4).status).toBe('failed')
  })

  it('is finished when others were not seen, but are on nodes whose agents found no logger', () => {
    const on = (host: string, rank: number): MemberEnd => member(rank, { host, localWorldSize: 4 })
    expect(status([on('h', 0)], [], 4).status).toBe('finished')
    // Each node's first rank logs, or rank 0 of all.
    expect(status([on('h', 0), on('i', 4)], [], 8).status).toBe('finished')
    expect(status([on('h', 0)], [], 8).status).toBe('finished')
    // All ranks log, and one node was not heard of.
    expect(status([0, 1, 2, 3].map((rank) => on('h', rank)), [], 8).status).toBe('partial')
    expect(status([on('h', 0), on('h', 1)], [], 8).status).toBe('partial')
  })

  it('is finished after os._exit(0) or exec, which only COMMAND or its launcher tell of', () => {
    const silent = member(0, gone({ cause: 'unknown' }))
    const exit = (exit: number, more: object): Seen =>
      ({ host: 'h', at: 2000, event: { type: 'command-exit', exit, signal: null, ...more } })
    expect(status([silent], [exit(0, { pid: 100 })], 1)).toMatchObject({ status: 'finished', failed: [] })
    expect(status([silent], [exit(5, { pid: 100 })], 1)).toMatchObject({
      status: 'failed', failed: [{ rank: 0, exit: 5, cause: 'parent' }],
    })
    expect(status([silent], [exit(0, { pid: 7, launcher: 'torchrun' })], 1).status).toBe('finished')
    // A shell may go on after a trainer that was killed.
    expect(status([silent], [exit(0, { pid: 7 })], 1).status).toBe('partial')
    const killed = member(1, gone({ signal: 'SIGKILL' }))
    expect(status([silent, killed], [exit(0, { pid: 7, launcher: 'torchrun' })]).status).toBe('failed')
  })

  it('does not count a task that we stopped, whose exit is that of its COMMAND as well', () => {
    const left = { exit: null, signal: 'SIGTERM' }
    const seen: Seen[] = [
      workerExit(1, { ...left, stopped: true }),
      { host: 'h', at: 2000, event: { type: 'command-exit', ...left, pid: 101 } },
    ]
    expect(status([member(0), member(1, gone({ signal: 'SIGTERM' }))], seen).failed).toEqual([])
  })

  it('is finished when Ctrl-C ended the training and all left with 0 after it, and tells who did', () => {
    const interrupt: Seen = { host: 'h', at: 500, event: { type: 'signal', signal: 'SIGINT' } }
    const seen = [interrupt, commandExit(0)]
    const stopped = { signal: 'SIGINT', host: 'h', at: 500 }
    expect(status([member(0), member(1)], seen)).toEqual({ status: 'finished', failed: [], stopped })
    expect(status([member(0)], seen).status).toBe('finished')
    const died = member(1, gone({ signal: 'SIGINT' }))
    expect(status([member(0), died], seen)).toMatchObject({ status: 'killed', stopped })
    const open = member(1, { state: 'live', endRecord: null })
    expect(status([member(0), open], seen.slice(0, 1))).toMatchObject({ status: 'killed', stopped })
  })

  it('is preempted when the batch system says so, however the ranks took it', () => {
    const seen: Seen[] = [
      { host: 'h', at: 500, event: { type: 'signal', signal: 'SIGTERM' } },
      { host: 'h', at: 900, event: { type: 'signal', signal: 'SIGTERM', by: 'time limit' } },
    ]
    const stopped = { signal: 'SIGTERM', host: 'h', at: 500, by: 'time limit' }
    expect(status([member(0), member(1)], seen)).toMatchObject({ status: 'preempted', stopped })
    const told = [0, 1].map((rank) => member(rank, gone({ signal: 'SIGTERM' })))
    expect(status(told, seen)).toMatchObject({ status: 'preempted', stopped })
    const before = member(1, { ...gone({ exit: 1 }), endedAt: 300 })
    expect(status([member(0), before], seen).status).toBe('failed')
  })

  it('is lost when nothing is known of any end', () => {
    expect(status([member(0, { state: 'live', endRecord: null })], [], 1).status).toBe('lost')
    expect(status([], []).status).toBe('lost')
  })

  it('is failed when the command failed before any rank could log, finished when nobody meant to', () => {
    expect(status([], [commandExit(1)], 0).status).toBe('failed')
    expect(status([], [commandExit(0)], 0).status).toBe('finished')
  })

  it('lists a rank that vanished before anybody saw how, when the command failed', () => {
    const members = [member(0), member(1, gone({ cause: 'unknown' }))]
    expect(status(members, [commandExit(9)])).toMatchObject({
      status: 'failed', failed: [{ rank: 1, exit: null, signal: null, cause: 'unknown', lastStep: 9 }],
    })
    expect(status(members, [commandExit(0)])).toMatchObject({ status: 'partial', failed: [] })
    const signal: Seen = { host: 'h', at: 1900, event: { type: 'signal', signal: 'SIGTERM' } }
    expect(status(members, [signal, commandExit(143)])).toMatchObject({ status: 'killed', failed: [] })
  })

  it('lists a worker that died before it could log', () => {
    const { failed } = status([member(0)], [workerExit(1, { exit: 1 }), commandExit(1)])
    expect(failed).toMatchObject([{ rank: 1, exit: 1, cause: 'parent', lastStep: null }])
  })

  it('puts who was stopped after the first of a round of deaths, and takes the last sign of life', () => {
    const members = [
      member(0, { ...gone({ signal: 'SIGTERM' }), endedAt: 1000, lastTime: 880 }),
      member(1, { ...gone({ signal: 'SIGKILL' }), endedAt: 1240, lastTime: 900 }),
      member(2, { ...gone({ exit: 1 }), endedAt: 1000, lastTime: 905 }),
      member(3, { ...gone({ exit: 1 }), endedAt: 9000, lastTime: 10 }),
    ]
    expect(status(members, [], 4).failed.map((f) => f.rank)).toEqual([1, 2, 0, 3])
  })

  it('knows the exit of a script around the trainer as that of its rank, once', () => {
    const wrapped = (more: Partial<MemberEnd>): MemberEnd =>
      member(1, { ...gone({ cause: 'unknown' }), ...more })
    const seen = [workerExit(1, { pid: 55, exit: 7 })]
    expect(status([member(0), wrapped({})], seen).failed).toMatchObject([{ rank: 1, pid: 101, exit: 7 }])
    // What the kernel said of the trainer itself comes before it.
    const killed = wrapped(gone({ signal: 'SIGKILL' }))
    expect(status([member(0), killed], seen).failed).toMatchObject([{ pid: 101, signal: 'SIGKILL' }])
  })

  it('recovers from the loss of ranks when the world shrank and the rest ended well', () => {
    const members = [
      member(0, gone({ signal: 'SIGTERM' })), member(1, gone({ signal: 'SIGKILL' })),
      member(0, { attempt: 2, pid: 200, instance: 'i0b' }),
    ]
    expect(status(members, [], 1)).toMatchObject({
      status: 'finished', failed: [{ rank: 1, recovered: true }, { rank: 0, recovered: true }],
    })
  })

  it('has the exception and the place of the log that the agent found', () => {
    const error = { type: 'ValueError', message: 'bad' }
    const left = gone({ exit: 1, error, log: '/logs/0' })
    expect(status([member(0), member(1, left)]).failed).toMatchObject([{ exit: 1, error, log: '/logs/0' }])
    const quiet = gone({ cause: 'error-file', error })
    expect(status([member(0), member(1, quiet)])).toMatchObject({ status: 'failed', failed: [{ error }] })
  })

  it('is of the last life of a resumed run, whatever came to the one before', () => {
    const seen: Seen[] = [
      { host: 'h', at: 1, event: { type: 'started', command: 'x', nproc: null } },
      { host: 'h', at: 2, event: { type: 'signal', signal: 'SIGTERM' } }, { ...commandExit(1), at: 3 },
      { host: 'h', at: 4, event: { type: 'started', command: 'x', nproc: null } }, commandExit(0),
    ]
    expect(status([member(0), member(1)], seen).status).toBe('finished')
    expect(status([member(0), member(1)], seen.slice(0, 3)).status).toBe('killed')
  })

  it('orders failures by time', () => {
    const members = [
      member(0, { ...gone({ exit: 1 }), endedAt: 5 }),
      member(1, { ...gone({ exit: 2 }), endedAt: 3 }),
    ]
    expect(status(members).failed.map((f) => f.rank)).toEqual([1, 0])
  })
})

describe('containers that repeat a host name and a PID', () => {
  const unseen = gone({ cause: 'unknown' })
  const started = (at: number): Seen =>
    ({ host: 'h', at, event: { type: 'started', command: 'train', nproc: 1 } })

  it('each attempt of a restarted container has its own exit status', () => {
    const attempts = [1, 2].map((attempt) => member(0, { ...unseen, attempt, startedAt: attempt * 1000 }))
    const seen = [
      started(900), workerExit(0, { exit: 3 }), started(1900), { ...workerExit(0, {}), at: 2500 },
    ]
    expect(status(attempts, seen, 1)).toMatchObject({
      status: 'finished', failed: [{ exit: 3, recovered: true }],
    })
  })

  it('an exit belongs to the process of its own PID namespace', () => {
    const pods = [0, 1].map((rank) => member(rank, { ...unseen, pid: 7, pidns: 10 + rank }))
    const seen = [0, 1].map((rank) => ({ ...workerExit(rank, { pid: 7, exit: rank }), pidns: 10 + rank }))
    expect(status(pods, seen).failed).toMatchObject([{ rank: 1, exit: 1 }])
  })
})
