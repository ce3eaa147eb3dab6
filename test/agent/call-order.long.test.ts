/** The aggregator gives steps to the calls of a parent and its children in the order in which they arrive. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { runAgent } from '../../lib/agent/index.ts'
import { markOf, Placement } from '../../lib/record/call-mark.ts'
import { MiniHead, until } from './mini-head.ts'
import { makePlace, Owner } from './place.ts'

// `p` is the parent. A letter logs, and starts its process if needed; a capital ends it; `|` awaits delivery.
it.concurrent.for([
  ['children in turn, and the parent ends at once', 'aAbBcCpP'],
  ['children in turn, and the parent goes on', 'aAbBcCp'],
  ['the parent before a child', 'paA'],
  ['the parent after each map() of a pool', 'ab|bap|abp|bap|abp'],
  ['the parent before each map() of a pool', 'ab|pba|pab|pba|pab'],
])('a call is sent after earlier ones: %s', async ([, script = ''], { onTestFinished }) => {
  const place = makePlace({ systemMetricsMs: 0 })
  const dir = join(place.options.dir, 'run-1')
  mkdirSync(dir)
  const head = await new MiniHead(dir).listen(place.options.lockDir, place.options.meeting)
  let time = Date.now()
  const parent = new Owner(place, { startedAt: time })
  const live = new Map([['p', parent]])
  const agent = runAgent(place.options)
  onTestFinished(async () => {
    for (const owner of live.values()) owner.end()
    await agent
    head.close()
    place.remove()
  })
  const made: number[] = []
  const arrived = (): number[] =>
    head.arrivals.flatMap(({ groups }) => groups.flatMap((one) => [...one.times]))
  await until(() => parent.journal.acked() > 0, 'the parent')
  for (const part of script.split('|')) {
    for (const letter of part) {
      const name = letter.toLowerCase()
      const owner =
        live.get(name) ?? new Owner(place, { parent: parent.instance, shared: true, startedAt: ++time })
      live.set(name, owner)
      if (letter === name) {
        owner.journal.f64[owner.journal.begin(1, false, true)] = 1
        owner.journal.commit(0, 1, 0, NaN, ++time, markOf(Placement.counted))
        made.push(time)
      } else {
        owner.end()
        live.delete(name)
      }
    }
    await until(() => arrived().length === made.length, 'the calls')
  }
  expect(arrived()).toEqual(made)
})
