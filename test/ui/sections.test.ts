import { expect, it } from 'vitest'
import {
  arrangementOf,
  BLANK,
  sectionsOf,
  withChartAt,
  withSection,
  withSectionAt,
} from '../../lib/ui/model/core-sections.ts'
import { random } from '../scenario/harness.ts'

const NAMES = ['a/1', 'a/2', 'a/3', 'a/4', 'b/1', 'b/2', 'c', 'd/1']

it('an arrangement shows what the same moves do to plain lists', () => {
  const next = random(1)
  const pick = <T>(list: T[]): T => list[Math.floor(next() * list.length)]!
  const swap = <T>(list: T[], at: number): T[] => list.splice(at, 2, list[at + 1]!, list[at]!)
  for (let round = 0; round < 100; round++) {
    let arranged = arrangementOf([{ ...BLANK, id: 'own', names: ['absent'] }, null, { id: 3 }])
    for (let move = 0; move < 8; move++) {
      const shown = sectionsOf(NAMES, arranged)
      const model = structuredClone(shown)
      const [at, kind] = [Math.floor(next() * (model.length - 1)), next()]
      const { id, names } = model[at]!
      if (kind < 0.2) arranged = withSection(arranged, shown, id, { text: (model[at]!.text = `${move}`) })
      else if (kind < 0.4) arranged = withSectionAt(arranged, shown, id, swap(model, at)[1]!.id)
      else if (kind < 0.8 && names.length > 1) {
        const pair = swap(names, Math.floor(next() * (names.length - 1)))
        const [name, other] = pick([pair, pair.toReversed()])
        arranged = withChartAt(arranged, shown, name!, id, other)
      } else if (id !== 'own' && names.length > 1) {
        arranged = withChartAt(arranged, shown, names[0]!, 'own')
        model.find((one) => one.id === 'own')!.names.push(names.shift()!)
      }
      expect(sectionsOf(NAMES, arranged)).toEqual(model)
    }
    expect(sectionsOf(['absent'], arranged)).toContainEqual(
      expect.objectContaining({ id: 'own', names: ['absent'] }),
    )
  }
})
