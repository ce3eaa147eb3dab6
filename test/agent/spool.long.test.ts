/** Spool files that are damaged at every offset. */
import { readFileSync, truncateSync, writeFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { originOf } from './place.ts'
import { batch, facts, filesOf, place, registerHooks, spoolAt } from './spool-kit.ts'

registerHooks()

describe('spool', () => {
  test('a file torn at any length gives a prefix; one flipped byte never gives a wrong point', () => {
    const at = place()
    const origin = originOf(at)
    const shelf = spoolAt(at).spool.shelf(origin)
    const units = [batch(origin.instance, 1, 3), batch(origin.instance, 4, 3), batch(origin.instance, 7, 2)]
    shelf.append(units, facts(8))
    const [path] = filesOf(at)
    const whole = readFileSync(path!)
    const recovered = (): { first: number; body: unknown }[] => {
      const [found] = spoolAt(at).spool.recover(origin.node)
      return units.flatMap(({ first }) => {
        const stored = found?.covering(first)
        return stored?.first === first ? [{ first, body: found!.load(stored) }] : []
      })
    }
    const right = units.map(({ first, body }) => ({ first, body: Buffer.from(body as Uint8Array) }))
    for (let length = 0; length < whole.length; length++) {
      writeFileSync(path!, whole)
      truncateSync(path!, length)
      const got = recovered()
      expect(got).toEqual(right.slice(0, got.length))
    }
    for (let i = 0; i < whole.length; i++) {
      const bytes = Buffer.from(whole)
      bytes[i]! ^= 1 << (i % 8)
      writeFileSync(path!, bytes)
      for (const one of recovered()) expect(right).toContainEqual(one)
    }
  })
})
