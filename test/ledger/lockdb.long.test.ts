/** Processes that compete for a lock, and are killed. */
import { describe, expect, it } from 'vitest'
import type { Child } from './processes.ts'
import { registerHooks, start, type Tried } from './lockdb-kit.ts'

registerHooks()

describe('between processes', () => {
  it('goes to exactly one of those that try at the same moment', async () => {
    const all = await start(6)
    for (let round = 0; round < 40; round++) {
      const answers = await Promise.all(all.map((child) => child.ask<Tried>('try')))
      expect(answers.filter((answer) => answer.held)).toHaveLength(1)
      const holder = all[answers.findIndex((answer) => answer.held)]!
      await holder.ask(round % 2 === 0 ? 'release' : 'unlink')
    }
  })

  it('has a term that never falls, whenever its holders are killed', async () => {
    let last = 0
    for (let round = 0; round < 12; round++) {
      const [child] = (await start(1)) as [Child]
      const tried = await child.ask<Tried>('try')
      expect(tried.held).toBe(true)
      expect(tried.term).toBeGreaterThanOrEqual(last)
      last = tried.term!
      child.process.stdin!.write('spin\n')
      for (let i = 0; i < 1 + round; i++) {
        const { term } = (await child.next<{ term: number }>()) as { term: number }
        expect(term).toBe(last + 1)
        last = term
      }
      await child.kill()
      last = (await child.rest<{ term: number }>()).at(-1)?.term ?? last
    }
  })
})
