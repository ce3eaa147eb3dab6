/** Lightning's own tracker loggers under `--take`, against its results with `sync_dist`, in one DDP job. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ofNewest } from './kit.ts'

const SCRIPT = join(import.meta.dirname, 'lightning_take.py')

ofNewest('lightning', (scripts) => {
  it('records self.log() from every rank', async () => {
    const place = scripts()
    const flags = ['--take', 'wandb,comet,tensorboard']
    const { stderr } = await place.supervised(flags, [place.python, SCRIPT, 'ddp'])
    expect(stderr).not.toMatch(/cannot record|several processes|went back/)
    const prefixes = [[''], ['job-'], ['', 'job-']]
    expect(place.runs()).toHaveLength(prefixes.length)
    for (const [at, run] of place.runs().toSorted().entries()) {
      const rows = place.rows(run)
      const seriesOf = (name: string) => rows.filter(({ metric }) => metric === name)
      for (const prefix of prefixes[at]!) {
        const names = new Set(
          rows.map(({ metric }) => metric).filter((one) => one.startsWith(`${prefix}synced/`)),
        )
        expect(names.size).toBe(12)
        for (const name of names) {
          // Lightning computes in float32.
          const synced = seriesOf(name).map(({ step, value }) => [step, expect.closeTo(Number(value), 4), 2])
          const own = seriesOf(name.replace('synced/', 'own/'))
          expect(
            own.map(({ step, value, count }) => [step, value, count]),
            `${run} ${name}`,
          ).toEqual(synced)
        }
        const valuesOf = (name: string) => seriesOf(prefix + name).map(({ value }) => value)
        expect(['rank0', 'rank1', 'first'].map((name) => valuesOf(name))).toEqual(
          [1, 2, 1].map((value) => Array(4).fill(value)),
        )
        expect(new Set(valuesOf('lr-SGD'))).toEqual(new Set([0.5]))
      }
      expect(rows.filter(({ metric }) => metric.endsWith('direct')).map(({ value }) => value)).toEqual([
        1, 1, 1, 1,
      ])
      expect(place.status(run)).toMatchObject({ status: 'finished', ranks: 2 })
      expect(place.audit(run)).toMatchObject({ balanced: true, complete: true })
    }
    const seen = [0, 1].map((rank) =>
      JSON.parse(readFileSync(join(place.folder, `seen-${rank}.json`), 'utf8')),
    )
    expect(seen).toEqual([
      [9, true],
      [12, false],
    ])
  })
})
