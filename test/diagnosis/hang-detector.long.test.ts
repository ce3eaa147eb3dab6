/** The hang detector on synthetic observations, through the aggregator's engine. */
import { describe, expect, it } from 'vitest'
import { Engine } from '../../lib/diagnosis/engine/engine.ts'
import { HangDetector } from '../../lib/diagnosis/hang/index.ts'
import { withoutAborted } from '../../lib/record/aborted.ts'
import type { Finding, Observation, StackFrame } from '../../lib/record/diagnosis.ts'
import type { Failure } from '../../lib/record/run-status.ts'
import {
  userFrame,
  type DeviceState,
  type PendingCollective,
  type StackSample,
} from '../../lib/record/stacks.ts'

const TORCH = '/venv/lib/python3.11/site-packages/torch'
const frame = (name: string, line = 47, file = '/src/train.py'): StackFrame => ({
  file,
  line,
  function: name,
})
const MAIN = frame('main', 9)

class Rank {
  alive = true
  isReported = true
  counters: Record<string, number> = { steps: 35, group: 2, waiting: 0, collectives: 70, batches: 35 }
  os = { state: 'S', ioBytes: 0, cpuMs: 0, mainCpuMs: 0 }
  helpers = { cpuMs: 0, ioBytes: 0 }
  stack: StackSample = { frames: [MAIN, frame('read_shard')], pending: null }

  wait(name = 'all_reduce', more: Partial<PendingCollective> = {}): void {
    this.counters['waiting'] = 1
    const frames = [MAIN, frame('train', 20), frame('backward', 5, `${TORCH}/_tensor.py`)]
    this.stack = { frames, pending: { name, group: '0', number: 71, ...more } }
  }
}

/** All ranks but `absent` wait in an all-reduce. */
class Job {
  readonly ranks: Rank[]
  readonly findings = new Map<string, Finding>()
  readonly aborted = new Set<string>()
  now = 1000
  requests = 0
  loggedAt = 0
  #engine!: Engine
  #asked = new Set<string>()
  readonly #totals = new Map<string, unknown>()
  readonly #onHang: 'report' | 'abort'

  constructor(size: number, absent: number[], onHang: 'report' | 'abort' = 'report') {
    this.ranks = Array.from({ length: size }, () => new Rank())
    for (const [number, rank] of this.ranks.entries()) if (!absent.includes(number)) rank.wait()
    this.#onHang = onHang
    this.restartAggregator()
  }

  restartAggregator(): void {
    const stored = { list: () => [...this.findings.values()], totals: this.#totals }
    const options = { stored, openedAt: this.now, failures: () => [], onHang: this.#onHang }
    this.#engine = new Engine({ ...options, loggedAt: () => this.loggedAt, detectors: [new HangDetector()] })
  }

  run(seconds: number, everySecond: (second: number) => void = () => {}): Finding[] {
    for (let second = 0; second < seconds; second++) {
      this.now += 1000
      everySecond(second)
      for (const [number, rank] of this.ranks.entries()) {
        if (rank.isReported) this.#engine.processes.observe(this.#observe(rank, number), this.now)
      }
      const { findings, requests, totals, problems } = this.#engine.check(this.now)
      expect(problems).toEqual([])
      for (const finding of findings) this.findings.set(finding.id, finding)
      for (const one of totals) this.#totals.set(one.detector, one.totals)
      this.#asked = new Set(requests.filter(({ action }) => action === 'stack').map(({ process }) => process))
      for (const { action, process } of requests) if (action === 'abort') this.aborted.add(process)
      this.requests += this.#asked.size
    }
    return [...this.findings.values()]
  }

  step(): void {
    for (const { counters } of this.ranks) for (const name of ['steps', 'collectives']) counters[name]!++
  }

  #observe({ alive, counters, os, stack, helpers }: Rank, rank: number): Observation {
    const [id, worldSize] = [`p${rank}`, this.ranks.length]
    const identity = { id, host: 'h', pid: rank, rank, worldSize, role: 'default', startedAt: 0 }
    const records: Observation['records'] = []
    if (this.#asked.has(id)) records.push([this.now, JSON.stringify({ type: 'stack', ...stack, helpers })])
    return { identity, alive, counters: { ...counters }, os: { ...os }, records }
  }
}

describe('a hang', () => {
  it('is blamed on the one of 1,024 ranks that has not joined, within 30 s', () => {
    const job = new Job(1024, [700])
    expect(job.run(15)).toEqual([])
    const [finding, ...others] = job.run(10)
    expect(others).toEqual([])
    expect(finding).toMatchObject({
      ranks: [700],
      step: 35,
      message:
        'Rank 700 is stuck in read_shard (train.py:47) at optimizer step 35; ' +
        'ranks 0–699, 701–1023 wait in all_reduce',
    })
    expect(finding!.stacks!.map(({ ranks }) => ranks.length)).toEqual([1, 1023])
    expect(job.aborted.size).toBe(0)
  })

  it('is blamed on those that have not joined, even if they are the majority', () => {
    expect(new Job(4, [0, 1, 3]).run(25)).toMatchObject([{ ranks: [0, 1, 3] }])
  })

  it('is blamed on the minority in another collective, and on nobody in a tie', () => {
    const [three, two] = [new Job(3, []), new Job(2, [])]
    for (const { ranks } of [three, two]) ranks[0]!.wait('barrier')
    expect(three.run(25)).toMatchObject([
      {
        ranks: [0],
        message:
          'Rank 0 calls barrier in train (train.py:20) at optimizer step 35; ranks 1–2 wait in all_reduce',
      },
    ])
    const both = /origin unknown: rank 0 waits in barrier.*; rank 1 waits in all_reduce/
    expect(two.run(25)).toMatchObject([{ ranks: [], message: expect.stringMatching(both) }])
  })

  it('is not blamed on a rank that waits in another group, nor on one that nobody waits for', () => {
    const job = new Job(5, [3, 4])
    for (const rank of [0, 1]) job.ranks[rank]!.wait('all_reduce', { group: 'dp', members: [0, 1, 2] })
    job.ranks[2]!.wait('all_gather', { group: 'tp', members: [2, 3] })
    expect(job.run(25)).toMatchObject([{ ranks: [3] }])
  })

  it('is blamed on a stopped process, also inside the collective', () => {
    const job = new Job(3, [])
    job.ranks[1]!.os.state = 'T'
    expect(job.run(25)).toMatchObject([{ ranks: [1], message: expect.stringContaining('Rank 1 is stopped') }])
  })

  it('is found when the others spin in a device synchronization instead of a wrapped call', () => {
    const job = new Job(3, [2])
    for (const { counters } of job.ranks) counters['waiting'] = 0
    const spin = (): void => job.ranks.slice(0, 2).forEach(({ os }) => (os.mainCpuMs += 1000))
    expect(job.run(25, spin)).toMatchObject([{ ranks: [2] }])
  })

  it('is found in init_process_group, where a rank that never started is not accused', () => {
    const [stuck, missing] = [new Job(3, [0, 1, 2]), new Job(3, [0, 1, 2])]
    for (const { ranks } of [stuck, missing]) {
      for (const [number, rank] of ranks.entries()) rank.counters = { steps: 0, group: number < 2 ? 1 : 0 }
    }
    missing.ranks[2]!.isReported = false
    const message = 'Rank 2 is stuck in read_shard (train.py:47); ranks 0–1 wait in init_process_group'
    expect(stuck.run(25)).toMatchObject([{ ranks: [2], step: null, message }])
    expect(missing.run(100)).toEqual([])
    expect(missing.run(40)).toMatchObject([{ ranks: [], message: expect.stringContaining('about rank 2') }])
  })

  it('has an unknown origin, and takes longer, if all ranks wait in the same collective', () => {
    const job = new Job(3, [])
    expect(job.run(100)).toEqual([])
    expect(job.run(40)).toMatchObject([{ ranks: [], message: expect.stringContaining('origin unknown') }])
  })

  it.each([
    [[8, 7, 8], [1]],
    [[7, 8, 7], []],
    [[8, 7], []],
  ])('with unfinished collectives of the numbers %j, names %j, and takes as long', (numbers, ranks) => {
    const job = new Job(numbers.length, [])
    for (const [rank, number] of numbers.entries())
      job.ranks[rank]!.wait('all_reduce', { group: '0', number })
    expect(job.run(100)).toEqual([])
    expect(job.run(40)).toMatchObject([{ ranks }])
  })

  it('takes longer if the culprit uses CPU at one line, which may be one long computation', () => {
    const job = new Job(3, [2])
    const spin = (): void => void (job.ranks[2]!.os.mainCpuMs += 1000)
    expect(job.run(280, spin)).toEqual([])
    expect(job.run(40, spin)).toMatchObject([{ ranks: [2] }])
  })

  it('takes three steps if steps are slow', () => {
    const job = new Job(3, [2])
    for (const { counters } of job.ranks) counters['wallMs'] = 34 * 40_000
    expect(job.run(110)).toEqual([])
    expect(job.run(20)).toHaveLength(1)
  })

  it('survives a restart of the aggregator, is resolved by progress, and teaches patience', () => {
    const job = new Job(3, [2])
    job.run(25)
    job.restartAggregator()
    expect(job.run(30).map(({ resolvedAt }) => resolvedAt)).toEqual([undefined])
    job.step()
    expect(job.run(1)).toMatchObject([{ since: 2000, resolvedAt: job.now }])
    expect(job.run(100)).toHaveLength(1)
    expect(job.run(20)).toHaveLength(2)
  })

  it('is not resolved when the collective of the others times out', () => {
    const job = new Job(3, [2])
    job.run(25)
    Object.assign(job.ranks[0]!.counters, { waiting: 0, collectives: 71 })
    expect(job.run(5).map(({ resolvedAt }) => resolvedAt)).toEqual([undefined])
  })

  it('is not resolved by a culprit that polls a file, or leaves its loader with an exception', () => {
    const job = new Job(3, [2])
    const culprit = job.ranks[2]!
    culprit.counters['loading'] = 1
    job.run(200, () => (culprit.os.ioBytes += 200))
    culprit.counters['loading'] = 0
    expect(job.run(5).map(({ resolvedAt }) => resolvedAt)).toEqual([undefined])
  })

  it.each([
    ['an import', frame('call', 1, '<frozen importlib._bootstrap>'), 320],
    ['compiled code', frame('run', 1, `${TORCH}/_inductor/compile_fx.py`), 25],
  ])('is found inside %s', (_, inner, seconds) => {
    const job = new Job(3, [2])
    job.ranks[2]!.stack.frames.push(inner)
    expect(job.run(seconds - 25)).toEqual([])
    expect(job.run(25)).toHaveLength(1)
  })

  it('is found only a full timeout after a checkpoint', () => {
    const job = new Job(3, [2], 'abort')
    job.ranks[0]!.stack.isInLongCall = true
    job.run(100)
    job.ranks[0]!.stack.isInLongCall = false
    expect(job.run(10)).toEqual([])
    expect(job.run(20)).toMatchObject([{ ranks: [2], aborted: true }])
  })

  it('ends every rank with --on-hang abort, but not before it has their stacks', () => {
    const job = new Job(3, [2], 'abort')
    job.run(25, () => expect(job.aborted.size).toBe(3 * job.findings.size))
    expect(job.run(1)).toMatchObject([{ aborted: true, stacks: [{ ranks: [2] }, { ranks: [0, 1] }] }])
    expect([...job.aborted]).toEqual(['p0', 'p1', 'p2'])
  })
})

describe('on GPUs', () => {
  /** A host that waits for its GPU is in no call of `torch.distributed`. */
  function onGpus(job: Job, ...states: (DeviceState['state'] | undefined)[]): Job {
    for (const [number, state] of states.entries()) {
      const { counters, stack } = job.ranks[number]!
      Object.assign(counters, { cuda: 1, waiting: 0 })
      if (state !== undefined) stack.device = { state, passed: 9 }
    }
    return job
  }

  it('a rank whose GPU is idle is aborted', () => {
    const job = onGpus(new Job(3, [2], 'abort'), 'waiting', 'queued', 'idle')
    expect(job.run(25)).toMatchObject([{ ranks: [2], aborted: true }])
  })

  it.each<[string, number[], DeviceState['state'] | undefined, number[]]>([
    ['computes', [1], 'computing', [1]],
    ['cannot be asked', [1], undefined, [1]],
    ['computes before a collective that its host has queued', [], 'computing', [1]],
    ['may be doing so', [], 'queued', []],
  ])('a rank whose GPU %s is reported late, and never aborted', (_, absent, state, ranks) => {
    const job = onGpus(new Job(2, absent, 'abort'), 'waiting', state)
    expect(job.run(280)).toEqual([])
    const message = expect.stringContaining('not aborted, because rank 1 may still be working')
    expect(job.run(600)).toMatchObject([{ ranks, message }])
    expect(job.aborted.size).toBe(0)
  })

  describe('inside a save, behind an unfinished all_gather', () => {
    type Change = (saver: Rank, peer: Rank) => unknown

    function saving(change: Change): Job {
      const job = new Job(2, [], 'abort')
      const [saver, peer] = job.ranks as [Rank, Rank]
      saver.wait('all_gather')
      saver.stack.frames = [MAIN, frame('save_pretrained')]
      onGpus(job, 'queued', 'waiting')
      change(saver, peer)
      return job
    }

    it.each<[string, Change]>([
      ['has called another collective', () => {}],
      ['is stuck', (_, { stack }) => Object.assign(stack, { pending: null, device: { state: 'idle' } })],
    ])('a deadlock is reported in the usual time if the peer %s', (_, change) => {
      for (const spinMs of [0, 1000]) {
        const job = saving(change)
        const message = expect.stringContaining('rank 0 waits in all_gather')
        const spin = (): void => job.ranks.slice(0, 1).forEach(({ os }) => (os.mainCpuMs += spinMs))
        expect(job.run(25, spin)).toMatchObject([{ message, aborted: true }])
      }
    })

    it.each<[string, Change]>([
      ['the peer has joined', (_, peer) => peer.wait('all_gather')],
      ['the peer has finished it', (_, peer) => peer.wait('all_reduce', { number: 72 })],
      ["the peer's recorder is off", (_, peer) => delete peer.stack.pending],
      ['its recorder is off', (saver) => delete saver.stack.pending],
      ['its stream does not wait for it', ({ stack }) => (stack.device = { state: 'idle' })],
      ['it is in fsync', ({ stack }) => (stack.isInLongCall = true)],
      ['another thread saves', ({ stack }) => (stack.longCall = stack.frames)],
      ['it compiles', ({ counters }) => (counters['compiling'] = 1)],
    ])('a rank is reported late, and never aborted, if %s', (_, change) => {
      const job = saving((saver, peer) => {
        saver.stack.device = { state: 'waiting' }
        change(saver, peer)
        peer.stack.device = { state: 'waiting' }
      })
      expect(job.run(280)).toEqual([])
      expect([job.run(60).length, job.aborted.size]).toEqual([1, 0])
    })

    it('a rank that writes slowly makes progress', () => {
      const job = saving(() => {})
      expect(job.run(400, (t) => job.ranks.forEach(({ os }) => (os.ioBytes = t >> 4)))).toEqual([])
    })
  })

  it('a GPU that passes events makes progress', () => {
    const job = onGpus(new Job(2, [], 'abort'), 'waiting', 'queued')
    expect(job.run(400, () => job.ranks[1]!.stack.device!.passed!++)).toEqual([])
  })

  it('a job is aborted if all its GPUs have reached the collective', () => {
    const job = onGpus(new Job(2, [], 'abort'), 'waiting', 'waiting')
    expect(job.run(140)).toMatchObject([{ ranks: [], aborted: true }])
  })

  it('a rank that writes makes progress, whatever the recorder shows', () => {
    const job = onGpus(new Job(2, [], 'abort'), 'idle', 'waiting')
    expect(job.run(400, () => (job.ranks[0]!.os.ioBytes += 400_000))).toEqual([])
  })

  it('a rank that has run ahead and holds the GIL waits for the one that is idle', () => {
    const job = onGpus(new Job(2, [0, 1]), undefined, 'idle')
    delete job.ranks[0]!.stack.pending
    Object.assign(job.ranks[0]!.counters, { steps: 60, collectives: 120 })
    expect(job.run(25)).toMatchObject([{ ranks: [1], step: 35 }])
  })

  it.each([
    ["NCCL's spinning proxy thread is no progress", 0, [{ ranks: [1], aborted: true }]],
    ['a working thread of the awaited rank is progress', 1, []],
  ])('behind a collective that no recorder shows, %s', (_, busy, findings) => {
    const job = onGpus(new Job(2, [0, 1], 'abort'), 'queued', 'idle')
    for (const { stack } of job.ranks) delete stack.pending
    Object.assign(job.ranks[0]!.counters, { steps: 36, collectives: 71 })
    const spin = (): void => void (job.ranks[busy]!.helpers.cpuMs += 1000)
    expect(job.run(25, spin)).toMatchObject(findings)
    expect(job.run(400, spin)).toMatchObject(findings)
  })
})

describe('a thread that saves, loads or compiles', () => {
  const SAVE = frame('save', 1, `${TORCH}/serialization.py`)
  const CHECKPOINT = frame('save_checkpoint', 1)
  const CALLS: [string, (rank: Rank) => unknown][] = [
    ['torch.save', ({ stack }) => stack.frames.push(SAVE)],
    ['fsync', ({ stack }) => (stack.isInLongCall = true)],
    ['another thread', ({ stack }) => (stack.longCall = [SAVE])],
    ['torch.compile', ({ counters }) => (counters['compiling'] = 1)],
    ['a build', ({ stack }) => stack.frames.push(frame('load', 1, `${TORCH}/utils/cpp_extension.py`))],
  ]

  describe.each([[[0]], [[0, 1, 2]]])('while ranks %j are in no collective', (absent) => {
    it.each(CALLS)('is reported after five idle minutes in %s, and never aborted', (_, enter) => {
      const job = new Job(3, absent, 'abort')
      enter(job.ranks[0]!)
      expect(job.run(280)).toEqual([])
      const [finding] = job.run(600)
      const { frames, longCall = frames } = job.ranks[0]!.stack
      expect(finding!.stacks).toContainEqual(expect.objectContaining({ frames: longCall }))
      expect([finding!.ranks, job.aborted.size]).toEqual([[0], 0])
    })
  })

  it.each<[string, number, (rank: Rank) => unknown]>([
    ['computes at one line', 0, ({ os, stack }) => [(os.mainCpuMs += 50), (stack.frames = [SAVE])]],
    ['writes slowly', 0, ({ os, stack }) => [os.ioBytes++, (stack.frames = [SAVE])]],
    ['compiles', 0, ({ os, counters }) => [(os.mainCpuMs += 50), (counters['compiling'] = 1)]],
    [
      'writes beside a collective',
      1,
      ({ helpers, stack }) => [(helpers.ioBytes += 1e6), (stack.longCall = [SAVE])],
    ],
  ])('is no hang while it %s', (_, rank, work) => {
    const job = new Job(3, [0], 'abort')
    expect(job.run(700, () => work(job.ranks[rank]!))).toEqual([])
  })

  it.each(CALLS)('prevents no abort if its process is stopped in %s', (_, enter) => {
    const job = new Job(3, [0], 'abort')
    enter(job.ranks[0]!)
    expect(job.run(25)).toEqual([])
    job.ranks[0]!.os.state = 'T'
    expect(job.run(25)).toMatchObject([{ ranks: [0], aborted: true }])
  })

  it('is reported in the usual time inside a DataLoader, but not aborted', () => {
    const job = new Job(3, [2], 'abort')
    job.ranks[2]!.counters['loading'] = 1
    job.ranks[2]!.stack.frames.push(SAVE)
    expect([job.run(25), job.aborted.size]).toMatchObject([[{ ranks: [2] }], 0])
  })

  it.each([
    ['a barrier', [CHECKPOINT, frame('barrier', 1, `${TORCH}/distributed/distributed_c10d.py`)]],
    ['Work.wait()', [CHECKPOINT]],
  ])('prevents no abort while it waits in %s', (_, frames) => {
    const job = new Job(3, [2], 'abort')
    job.ranks[0]!.stack.frames = frames
    expect(job.run(25, () => (job.ranks[0]!.os.mainCpuMs += 1000))).toMatchObject([{ aborted: true }])
  })
})

describe('no hang', () => {
  const pdb = frame('interaction', 1, '/usr/lib/python3.11/pdb.py')
  const call = frame('_call_impl', 1, `${TORCH}/nn/modules/module.py`)
  it.each<[string, (rank: Rank, second: number) => unknown]>([
    ['evaluates', ({ counters }) => counters['batches']!++],
    ['runs a bare module on a device', (rank, t) => (rank.stack.frames = [call, frame('forward', t % 7)])],
    ['saves to a slow disk', ({ os }) => (os.ioBytes += 4096)],
    ['downloads in other threads', ({ helpers }) => (helpers.ioBytes += 100_000)],
    ['waits for compile workers', ({ helpers }) => (helpers.cpuMs += 300)],
    [
      'computes in Python',
      (rank, t) => [(rank.os.mainCpuMs += 50), (rank.stack.frames = [frame('f', t % 7)])],
    ],
    ['is in a debugger', (rank) => (rank.stack.frames = [MAIN, pdb])],
    ['is traced', ({ os }) => (os.state = 't')],
    ['asks for input', ({ stack }) => (stack.prompt = true)],
    ['is on a node without heartbeats', (rank, t) => (rank.isReported = t < 2)],
    ['has no probe', (rank) => (rank.isReported = false)],
    ['has gone on to its next run', (rank) => Object.assign(rank.counters, { left: 1, exited: 1 })],
    ['was killed', (rank) => (rank.alive = false)],
  ])('while the others wait for a rank that %s', (_, act) => {
    const job = new Job(3, [0], 'abort')
    expect(job.run(400, (second) => act(job.ranks[0]!, second))).toEqual([])
  })

  it('while all ranks are idle, nor when the first of them reaches the next collective', () => {
    const job = new Job(3, [0, 1, 2])
    job.run(600)
    expect(job.requests).toBeLessThan(3 * 50)
    job.ranks[0]!.wait()
    expect(job.run(10)).toEqual([])
  })

  it('while the whole job is suspended, nor while it wakes up', () => {
    const job = new Job(3, [])
    for (const { os } of job.ranks) os.state = 'T'
    job.run(200)
    job.ranks[0]!.os.state = 'S'
    expect(job.run(10)).toEqual([])
  })

  it('after a crash of the rank that the others wait for', () => {
    const job = new Job(3, [2])
    job.findings.set('c', {
      id: 'c',
      kind: 'crash',
      level: 'error',
      ranks: [2],
      step: 35,
      message: '',
      at: 2000,
    })
    expect(job.run(60).map(({ kind }) => kind)).toEqual(['crash'])
  })

  it('and no request for stacks while 1,024 ranks train', () => {
    const job = new Job(1024, [5])
    expect(job.run(25, () => job.step())).toEqual([])
    expect(job.requests).toBe(0)
  })
})

describe('a job without a process group', () => {
  function idleJob(size = 3): Job {
    const job = new Job(size, [0, 1, 2], 'abort')
    for (const rank of job.ranks) rank.counters = { steps: 0, group: 0 }
    for (const rank of job.ranks.slice(1)) rank.stack = { frames: [MAIN, frame('average', 12)] }
    return job
  }

  it('is reported once after five idle minutes, without a culprit or an abort', () => {
    const job = idleJob()
    expect(job.run(295)).toEqual([])
    expect(job.requests).toBeLessThanOrEqual(3 * 10)
    expect(job.run(15)).toMatchObject([
      {
        kind: 'hang',
        ranks: [],
        message: expect.stringContaining('ranks 1–2 are in average (train.py:12); rank 0 is in read_shard'),
        stacks: [{ ranks: [0] }, { ranks: [1, 2] }],
      },
    ])
    job.restartAggregator()
    expect(job.run(600).map(({ resolvedAt }) => resolvedAt)).toEqual([undefined])
    job.loggedAt = job.now
    expect(job.run(2)).toMatchObject([{ resolvedAt: expect.any(Number) }])
    expect(job.run(600)).toHaveLength(1)
    expect(job.aborted.size).toBe(0)
  })

  it.each<[string, (rank: Rank, job: Job) => unknown]>([
    ['logs', (_, job) => (job.loggedAt = job.now)],
    ['prints a line', ({ os }) => (os.ioBytes += 20)],
    ['computes in other threads', ({ os }) => (os.cpuMs += 30_000)],
    ['computes in a child', ({ helpers }) => (helpers.cpuMs += 30_000)],
  ])('is not reported if one rank %s every two minutes', (_, act) => {
    const job = idleJob()
    expect(job.run(900, (second) => second % 120 === 0 && act(job.ranks[1]!, job))).toEqual([])
  })

  it('is not reported with one rank, or while a rank is unknown', () => {
    const job = idleJob()
    job.ranks[2]!.isReported = false
    expect([job.run(400), idleJob(1).run(400)]).toEqual([[], []])
  })
})

it('names the innermost frame of the script, or of the installed trainer', () => {
  const library = frame('fit', 1, '/venv/lib/python3.11/site-packages/trainer/loop.py')
  const inner = [frame('load', 1, `${TORCH}/hub.py`), frame('recv', 1, '/usr/lib/python3.11/socket.py')]
  expect(userFrame([MAIN, library, ...inner])).toBe(MAIN)
  expect(userFrame([frame('run', 1, '<frozen runpy>'), library, ...inner])).toBe(library)
})

it('does not list aborted ranks as failed, but those that fail before or after the restart', () => {
  const hang = { kind: 'hang', aborted: true, since: 100_000, at: 120_000 } as Finding
  const times = [
    [0, 50_000],
    [0, 121_000],
    [1, 122_000],
    [1, 130_000],
    [2, 200_000],
  ]
  const failed = times.map(([rank, at]) => ({ rank, at }) as Failure)
  expect(withoutAborted(failed, [hang]).map(({ at }) => at)).toEqual([50_000, 130_000, 200_000])
  expect(withoutAborted(failed, [{ ...hang, aborted: undefined }])).toEqual(failed)
})
