/** A rewind abandons the versions of the training that it discards, in a directory and in a bucket. */
import { fail } from 'node:assert'
import { describe, expect, it, vi } from 'vitest'
import { pushAbandoned } from '../../lib/artifact/remote/push.ts'
import { ARTIFACTS_FOLDER } from '../../lib/base/bucket-dir.ts'
import { Numbers } from '../../lib/bucket/numbers.ts'
import { gcText } from '../../lib/cli/artifacts/text.ts'
import { parseRule } from '../../lib/config/core-rules.ts'
import { Kind } from '../../lib/record/index.ts'
import { State } from '../../lib/state/index.ts'
import { RUN } from '../bucket/memory-machine.ts'
import { random } from '../scenario/harness.ts'
import { sized } from '../setup/tier.ts'
import { NEVER } from '../state/archive-kit.ts'
import { deliver, launchOf, newDesk, Trainer } from '../state/resume-desk.ts'
import { World } from './answers-kit.ts'
import { open, said } from './kit.ts'

/**
 * Launches of one rank are separated by `|`. `ckpt@9` logs a version at its own step, and `ckpt~9` at that of
 * the last `log()`. The result has the calls that are abandoned.
 */
function abandonedBy(history: string): string {
  const [desk, states, calls] = [newDesk(), new Map<string, string>(), new Map<string, string>()]
  desk.state = new State({ ...NEVER, amends: true })
  for (const line of history.split(' | ')) {
    const [trainer] = launchOf(1, (desk.now += 60_000))
    if (trainer === undefined) throw new Error('a launch has a rank')
    let next: number | null = null
    const commits: [id: string, seq: number, time: number][] = []
    for (const call of line.split(', ')) {
      const [verb = '', word = '', metrics] = call.split(' ')
      const [, name, mark, step] = /^(\w+)([@~])(\d+)$/.exec(verb) ?? []
      const [from = 0, to = from] = word.split('-').map(Number)
      if (name !== undefined) {
        const at = mark === '@' ? { step: Number(step) } : { step: null, current: Number(step) }
        const body = { name, type: 'model', call: calls.size, path: '/', ...at }
        trainer.say(Kind.artifact, body, ++trainer.time)
        calls.set(`${trainer.instance} ${trainer.seq}`, call)
        // The aggregator's notes of commits would say the same.
        commits.push([`${name}:${calls.size}`, trainer.seq, trainer.time])
      } else if (verb === 'use') trainer.say(Kind.artifact, { use: word, version: word }, ++trainer.time)
      else if (verb === 'save') states.set(word, trainer.save(next))
      else if (verb === 'load') trainer.load(states.get(word) ?? '')
      else if (verb === 'resume') trainer.resume(from, metrics === undefined ? {} : { metrics: [metrics] })
      else {
        trainer.train(from, to, () => ({ [verb]: 1 }))
        if (verb === 'loss') next = to + 1
      }
    }
    desk.now += 1000
    deliver(desk, [trainer])
    const member = desk.state.roster.get(trainer.instance) ?? fail('the rank has not joined')
    for (const [id, seq, time] of commits) desk.state.savedSteps.calls.set(id, [{ member, seq, time }])
  }
  const { timeline, roster } = desk.state
  const listed = [...timeline.inForce.values()].flat().flatMap(({ resolved }) => resolved?.cut.versions ?? [])
  const ids = new Set(listed.map(([member, seq]) => `${roster.list[member]?.instance} ${seq}`))
  return [...calls].flatMap(([id, call]) => (ids.has(id) ? call : [])).join(' ')
}

const checkpoints = (a: string, b: string): string => `loss 0-9, save a, ${a}, loss 10-19, save b, ${b}`
const TWO = checkpoints('ckpt@9', 'ckpt@19')

it.each([
  ['no rewind', `${TWO} | loss 20`, ''],
  ['the last state', `${TWO}, loss 20-25 | load b`, ''],
  ['an earlier state', `${TWO} | load a`, 'ckpt@19'],
  ['… in the same process', `${TWO}, load a, loss 10-14, save c, ckpt@14`, 'ckpt@19'],
  ['versions that are named after the next step', `${checkpoints('ckpt@10', 'ckpt@20')} | load a`, 'ckpt@20'],
  ['… after epochs', `${checkpoints('ckpt@0', 'ckpt@1')} | load a`, 'ckpt@1'],
  ['… after tokens', `${checkpoints('ckpt@4000', 'ckpt@8000')} | load a`, 'ckpt@8000'],
  ['… after nothing', `${checkpoints('ckpt~9', 'ckpt~19')} | load a`, 'ckpt~19'],
  ['two versions of one checkpoint', `${checkpoints('ckpt@9, ckpt@9, ema@9', 'ema@19')} | load a`, 'ema@19'],
  ['an asynchronous save', 'loss 0-9, save a, loss 10-12, ckpt@9, loss 13-19, ckpt@19 | load a', 'ckpt@19'],
  [
    '… without a step',
    'loss 0-9, save a, loss 10-19, ckpt~19, save b, loss 20-29, ckpt~29 | load a',
    'ckpt~29',
  ],
  [
    '… that the next state precedes',
    'loss 0-9, save a, loss 10-19, save b, ckpt@9, ckpt@19 | load a',
    'ckpt@19',
  ],
  ['… and that precedes the holder', 'loss 0-9, save a, loss 10-19, save b, ckpt@9, ckpt@19 | load b', ''],
  ['a state that no version holds', `${checkpoints('loss 9', 'ckpt~19')} | load a`, 'ckpt~19'],
  ['weights without a state', 'loss 0-9, save a, ckpt~9, loss 10-15, best~15 | load a', 'best~15'],
  [
    'steps that restart in each epoch',
    'loss 0-9, save a, ckpt~9, loss 0-9, save b, ckpt~9 | load a',
    'ckpt~9',
  ],
  [
    'a version before its state',
    'loss 2, ckpt@2, save a, loss 3, ckpt@3, loss 4, ckpt@4 | load a',
    'ckpt@3 ckpt@4',
  ],
  ['… named after the next step', 'loss 2, ckpt@3, save a, loss 3, ckpt@4 | load a', 'ckpt@4'],
  ['… after epochs', 'loss 0-9, ckpt@0, save a, loss 10-19, ckpt@1, save b | load a', 'ckpt@1'],
  ['… before a validation', 'loss 0-9, ckpt~9, val 9, save a, loss 10-19, ckpt~19 | load a', 'ckpt~19'],
  ['… of another name', 'loss 0-9, ckpt@9, save a, loss 10-19, best@19 | load a', 'best@19'],
  ['… that is of other weights', 'loss 0-4, ckpt~4, loss 5-9, save a, loss 10-12, ckpt~12 | load a', ''],
  ['… that is an earlier asynchronous save', 'loss 0-9, ckpt@4, save a, loss 10-12, ckpt@9 | load a', ''],
  [
    '… that a rewind has discarded',
    'loss 0-9, save a, loss 10-19, ckpt~19, load a, save b, loss 10-12, ckpt~12 | load b',
    '',
  ],
  [
    'a version before and after a validation',
    'loss 0-9, ckpt@9, save a, val 10, ckpt@10, loss 10-12 | load a',
    '',
  ],
  ['… both after the state', 'loss 0-9, save a, ckpt~9, val 10, test 11, ckpt~11 | load a', ''],
  ['an asynchronous save that counts tokens', 'loss 0-9, save a, loss 10-12, ckpt@4000 | load a', ''],
  ['a fetched version', 'loss 0-9, ckpt@9, save a, loss 10-19, ckpt@19 | use ckpt:2, load a', ''],
  ['… after another one', 'loss 0-9, save a, ckpt@9, loss 10-19, ckpt@19 | use ckpt:2, load a', ''],
  ['… that is the holder', 'loss 0-9, ckpt@9, save a, loss 10-19, ckpt@19 | use ckpt:1, load a', 'ckpt@19'],
  ['a dataset from before the state', `data@500, ${TWO} | load a`, 'ckpt@19'],
  ['a state that a rewind had discarded', `${TWO} | load a, loss 10-12, save c, ckpt@12 | load b`, 'ckpt@12'],
  ['… in the same process', `${TWO}, load a, loss 10-12, save c, ckpt@12, load b`, 'ckpt@12'],
  ['a step', `${TWO} | resume 9`, 'ckpt@19'],
  ['… with versions by epoch', `${checkpoints('ckpt@0', 'ckpt@1')} | resume 9`, 'ckpt@1'],
  ['… with a version at each step', 'loss 0, ckpt@0, loss 1, ckpt@1, loss 2, ckpt@2 | resume 1', 'ckpt@2'],
  ['… with an asynchronous save', 'loss 0-12, ckpt@10, loss 13-22, ckpt@20 | resume 9', 'ckpt@20'],
  ['… that discards nothing', `${TWO} | resume 19`, ''],
  ['… of named metrics', `${TWO}, val 0-3 | resume 0 val`, ''],
])('%s', (_, history, expected) => {
  expect(abandonedBy(history)).toBe(expected)
})

describe('a loop keeps the versions of the loaded weights and their ancestors, and no others', () => {
  const EPOCHS = [0, 1, 2, 3]
  const orders = [
    'loss save ckpt',
    'loss ckpt save',
    'loss val save ckpt',
    'loss val ckpt save',
    'loss save val ckpt',
    'loss save ckpt val',
    'loss ckpt save val',
    // It logs nothing while it trains.
    'save loss ckpt',
  ]
  const cases = orders.flatMap((order) =>
    [1, 10].flatMap((steps) =>
      ['last', 'next', 'epoch'].flatMap((val) =>
        ['last', 'next', 'epoch', 'tokens', 'default'].map((ckpt) => ({ order, steps, val, ckpt })),
      ),
    ),
  )

  it.each(orders)('%s', (wanted) => {
    for (const { order, steps, val, ckpt } of cases.filter((one) => one.order === wanted)) {
      const versions: string[] = []
      const calls = EPOCHS.flatMap((epoch) => {
        const next = (epoch + 1) * steps
        const at: Record<string, number> = { last: next - 1, next, epoch, tokens: next * 4000 }
        let current = next - 1
        return order.split(' ').map((verb) => {
          if (verb === 'loss') return `loss ${next - steps}-${next - 1}`
          if (verb === 'save') return `save ${epoch}`
          if (verb === 'val') return `val ${(current = at[val] ?? 0)}`
          return (versions[epoch] = ckpt === 'default' ? `ckpt~${current}` : `ckpt@${at[ckpt]}`)
        })
      })
      for (const loaded of EPOCHS) {
        const history = `${calls.join(', ')} | load ${loaded}`
        expect(abandonedBy(history), history).toBe(versions.slice(loaded + 1).join(' '))
      }
    }
  })
})

interface Checkpoint {
  version: string
  /** The content of its file. */
  text: string
  state: string
  step: number
}

describe.each(['directory', 'bucket'] as const)('in a %s', (place) => {
  const seeds = Array.from({ length: sized({ quick: 2, long: 20, full: 200 }) }, (_, i) => i + 1)

  it.each(seeds)('latest is the newest version of the surviving training: seed %i', async (seed) => {
    const [world, next] = [new World(place), random(seed)]
    const below = (limit: number): number => Math.floor(next() * limit)
    const all: Checkpoint[] = []
    let step = 0
    const now = () => Object.assign(world.ranks[0].trainer, { time: Date.now() })
    const train = (steps: number): void => {
      now().train(step, (step += steps) - 1, () => ({ loss: 1 }))
      vi.advanceTimersByTime(steps + 1)
    }
    const save = async (): Promise<Checkpoint> => {
      train(3 + below(5))
      const saved = { text: `weights ${all.length}`, state: now().save(step), step }
      // An asynchronous save.
      if (below(3) === 0) train(2)
      const version = await world.until(
        world.save(world.ranks[0], saved.text, { step: saved.step - 1 }).wait(),
      )
      all.push({ ...saved, version: String(version) })
      return { ...saved, version: String(version) }
    }
    // The run does not record these reads, which would keep their versions from gc.
    const use = (reference: string) =>
      world.until(world.use({ ...world.ranks[0], trainer: new Trainer(0, 1, 0) }, reference))
    let newest = await save()
    for (let left = 10; left > 0; left--) {
      const action = ['save', 'save', 'rewind', 'resume', 'gc', 'kill'][below(6)]
      const target = all[below(all.length)] ?? newest
      if (action === 'save') newest = await save()
      else if (action === 'gc') await world.until(world.gc())
      else if (action === 'kill') world.killDaemons()
      else {
        if (action === 'resume') world.resume()
        const text = await use(target.version)
        // Only gc removes a version, and a resumed job needs a checkpoint.
        const loaded = text === null ? newest : target
        expect([null, target.text]).toContain(text)
        now().load(loaded.state, 'value')
        newest = loaded
        step = loaded.step
        train(2 + below(3))
      }
      await world.pass(3000)
      expect(await use('ckpt:latest'), `after ${action}`).toBe(newest.text)
    }
  })
})

it('retention skips abandoned versions and names them, but keeps those with an alias', () => {
  const { registry, file } = open()
  for (const [step, loss] of [3, 2, 1, 0].entries()) {
    const aliases = step === 3 ? ['mine'] : []
    registry.commit(said([file('w', `${step}`)], { step, metrics: { loss }, aliases }))
  }
  registry.setAbandoned('r1', ['net:3', 'net:4'])
  const options = { graceMs: 0, who: '', lives: () => false, assets: new Set<string>() }
  const kept = (rule: string) =>
    registry.foresee({ ...options, rules: [parseRule(rule)] }).verdicts.map(({ keep }) => keep.join())
  expect(kept('net: last 2')).toEqual(['last 2', 'latest,last 2', '', 'alias mine'])
  expect(kept('net: best 1 min loss')).toEqual(['', 'latest,best 1 min loss', '', 'alias mine'])
  const text = gcText(registry.gc({ ...options, rules: [parseRule('net: last 2')] }), false)
  expect(text).toMatch(/net:3 .*removed.* abandoned by a rewind/)
  registry.setAbandoned('r1', [])
  expect(registry.find('net')?.version).toBe(4)
})

it('does not abandon a version that another run has logged too', () => {
  const { registry, file } = open()
  for (const run of ['r1', 'r2']) registry.commit(said([file('w', 'equal')], { run }))
  registry.setAbandoned('r1', ['net:1'])
  expect(registry.find('net')).toMatchObject({ version: 1, abandoned: false })
})

it.each([
  [false, 'older'],
  [true, 'newer'],
])('in a bucket, if another run has logged it too (%s), latest is %s', async (isShared, text) => {
  const world = new World('bucket')
  for (const [step, one] of ['older', 'newer'].entries()) {
    await world.until(world.save(world.ranks[0], one, { step }).wait())
  }
  const { digest = '', ...version } = (await world.finish()).at(-1) ?? fail('no version was recorded')
  const store = world.store(world.ranks[0].machine)
  if (isShared) {
    const numbers = new Numbers(store, 'another run')
    await world.until(new Promise((done) => numbers.add({ ...version, digest, isReused: true }, 0, done)))
  }
  await world.until(pushAbandoned(store.below(ARTIFACTS_FOLDER), RUN, ['ckpt:2']))
  world.resume()
  expect(await world.until(world.use(world.ranks[0], 'ckpt:latest'))).toBe(text)
})
