import { expect, it } from 'vitest'
import { ANY_START } from '../../lib/base/platform.ts'
import { shown } from '../state/archive-kit.ts'
import { deliver, newDesk, Trainer } from '../state/resume-desk.ts'

const LINUX = { bootId: 'boot', procStart: 500 }
const MACOS = { bootId: '', procStart: ANY_START }

it.each([
  [[], undefined],
  [[{ ...LINUX, bootId: '' }], undefined],
  [[{ ...LINUX, procStart: ANY_START }], undefined],
  [[MACOS, LINUX], undefined],
  [
    [LINUX, MACOS],
    ['abort', 'process_details'],
  ],
])('the status lists the checks that need /proc if the newest of %j lacks it', (systems, expected) => {
  const desk = newDesk()
  for (const [i, system] of systems.entries()) deliver(desk, [new Trainer(0, 1, 1000 * (i + 1), system)])
  expect(shown(desk.state).checksOff?.map(({ check }) => check)).toEqual(expected)
})
