/** A finished run that is taken up again, on a machine that is slow to start processes. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it } from 'vitest'
import { RUN_LINGER_MS } from '../../lib/session/limits.ts'
import { Place, TRAINER } from './harness.ts'

let place: Place
afterEach(() => place.dispose())

/** Agents sleep at first. */
const SLOW = `if (process.argv[2] === 'agent') {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${4 * RUN_LINGER_MS})
}
`

it('rankzero run --resume returns when what it logged is there, also when the agent is late', async () => {
  // On a busy machine the late agent can use up the default exit timeout, which is then reported.
  place = new Place({ RANKZERO_EXIT_TIMEOUT: '60' })
  const slow = join(place.root, 'slow.mjs')
  writeFileSync(slow, SLOW)
  const env = { T_STEPS: '50', RANKZERO_CLI: JSON.stringify([process.execPath, '--import', slow, place.cli]) }
  const job = ['--', process.execPath, TRAINER]
  for (const [nth, more] of [[], ['--resume', 'latest'], ['--resume', 'latest']].entries()) {
    const { code, stderr } = await place.run(['run', ...more, ...job], env)
    expect(code, stderr).toBe(0)
    expect(place.points()).toHaveLength(100 * (nth + 1))
    expect(place.picture()).toMatchObject({ state: 'ended', status: 'finished' })
    const warnings = nth === 0 ? [] : ['rewound to step 0', `launch ${nth + 1} replaced the values`]
    expect(stderr.trim().split('\n').slice(1)).toEqual(warnings.map((one) => expect.stringContaining(one)))
  }
  expect(place.runs()).toHaveLength(1)
})
