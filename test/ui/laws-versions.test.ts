/** The metrics of artifact versions, for generated programs with one or two step counters. */
import { expect, it } from 'vitest'
import { VersionMetrics } from '../../lib/aggregator/artifacts/version-metrics.ts'
import type { Registry } from '../../lib/artifact/registry.ts'
import type { MetricsUpdate } from '../../lib/artifact/types.ts'
import { VersionValues } from '../../lib/query/versions/version-values.ts'
import { Kind } from '../../lib/record/index.ts'
import { columnsOf } from '../../lib/ui/artifacts/core-versions.ts'
import { currentTier } from '../setup/tiers.js'
import { Random } from '../sim/random.ts'
import { launchOf, newDesk } from '../state/resume-desk.ts'

it.each(Array.from({ length: currentTier() === 'quick' ? 20 : 80 }, (_, seed) => seed))(
  'a version has the values of its weights (seed %i)',
  (seed) => {
    const random = new Random(seed, 1)
    const style = {
      batches: random.between(8, 25),
      epochs: random.pick([4, 12, 30]),
      validation: random.pick(['epoch', 'batch'] as const),
      version: random.pick(['epoch', 'next epoch', 'batch', 'default'] as const),
      savesFirst: random.chance(0.3),
      isLive: random.chance(0.5),
    }
    // On their own counter, such steps name other values.
    if (style.validation === 'epoch' && style.version === 'next epoch') style.version = 'epoch'
    const offset = style.validation === 'batch' && style.version.endsWith('epoch') ? random.below(2) : 0
    const ranks = launchOf(random.between(1, 2), 1000)
    const [saver, desk] = [ranks[0]!, newDesk()]
    const metrics = new VersionMetrics('r', desk.ledger, desk.state)
    const [stored, expected]: Record<string, number>[][] = [[], []]
    const setMetrics = (all: readonly MetricsUpdate[]): void =>
      all.forEach((one) => (stored![one.version] = one.metrics))
    const parts: object[] = []
    let versions = 0
    const deliver = (): void => {
      for (const one of ranks) if (desk.join(one).state.acked(one.instance) < one.seq) desk.take(one)
      for (const part of parts.splice(0)) desk.note('part', part)
      desk.decide()
      for (const due of desk.state.artifacts.due(true)) desk.note('version', { ...due, version: versions++ })
      while (metrics.isStale()) metrics.update({ setMetrics } as unknown as Registry)
    }
    let current = -1
    const log = (values: Record<string, number>, step: number, count = ranks.length): void => {
      for (const one of ranks.slice(0, count)) one.train(step, step, () => values)
      for (const one of ranks) one.time = saver.time + 2
      current = step
    }
    for (let epoch = 0; epoch < style.epochs; epoch++) {
      const last = (epoch + 1) * style.batches - 1
      for (let batch = epoch * style.batches; batch <= last; batch++) log({ 'train/loss': batch }, batch)
      const val = epoch === 2 ? NaN : -epoch - 1
      const validate = (): void =>
        log({ 'val/loss': val }, style.validation === 'epoch' ? epoch : last + offset, 1)
      if (!style.savesFirst) validate()
      const step = { epoch, 'next epoch': epoch + 1, batch: last, default: null }[style.version]
      const call = {
        name: 'net',
        type: 'model',
        step,
        call: step === null ? epoch : 0,
        current,
        path: '/net',
      }
      saver.say(Kind.artifact, call, ++saver.time)
      for (const one of ranks) one.time = saver.time + 2
      parts.push({
        of: saver.instance,
        seq: saver.seq,
        list: { size: 1, sha256: String(epoch).padStart(64, '0') },
      })
      if (style.isLive) deliver()
      if (style.savesFirst) validate()
      expected!.push({ 'train/loss': last, 'val/loss': val })
    }
    deliver()
    desk.drain()
    metrics.review()
    deliver()
    expect(stored, JSON.stringify(style)).toEqual(expected)
  },
)

it('shows validation first, marks no training metric beside it, and can show all', () => {
  const names = [
    'train/box_loss',
    'train/cls_loss',
    'train/dfl_loss',
    'train/loss',
    'val/acc',
    'val/loss',
    'lr',
  ]
  expect(columnsOf(names, new Map()).map(({ name, hasBest }) => [name, hasBest])).toEqual([
    ['val/loss', true],
    ['val/acc', true],
    ['train/box_loss', false],
    ['train/cls_loss', false],
  ])
  expect(columnsOf(names, new Map(), Infinity)).toHaveLength(names.length)
})

it.each([
  ['logs and then saves', false, [{ val: 0 }, { val: 1 }, { val: 2 }]],
  ['saves and then logs', true, [{}, {}, {}]],
])(
  'a script that %s once per epoch, by another step, never gets earlier values',
  (_, savesFirst, expected) => {
    const [[saver], desk] = [launchOf(1, 1000), newDesk()]
    const log = (epoch: number) => saver!.train(epoch, epoch, () => ({ val: epoch }))
    const parts = [0, 1, 2].map((epoch) => {
      if (!savesFirst) log(epoch)
      saver!.say(
        Kind.artifact,
        { name: 'net', type: 'model', step: 500 * (epoch + 1), call: 0, path: '/net' },
        ++saver!.time,
      )
      const part = {
        of: saver!.instance,
        seq: saver!.seq,
        list: { size: 1, sha256: String(epoch).repeat(64) },
      }
      if (savesFirst) log(epoch)
      return part
    })
    desk.join(saver!).take(saver!)
    for (const part of parts) desk.note('part', part)
    for (const [version, due] of desk.drain().state.artifacts.due(true).entries())
      desk.note('version', { ...due, version })
    const values = new VersionValues(desk.ledger, desk.state)
    expect([...desk.state.savedSteps.saves].map(([step, [save]]) => values.of(save!, step).metrics)).toEqual(
      expected,
    )
  },
)
