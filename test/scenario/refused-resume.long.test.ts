/** A supervised script that reopens its run does not wait for an aggregator that stays. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { ATTACH_DELIVERY_MS } from '../../lib/cli/limits.ts'
import { envOf, PYTHON } from '../python/kit.ts'
import { Place, until } from './harness.ts'

const HOLDER = `import time, rankzero
rankzero.init().log({"loss": 1})
print("ready", flush=True)
time.sleep(600)`

const REOPENS = `import time, rankzero
with rankzero.init(key="k", resume="allow") as run:
    run.log({"loss": 1})
    time.sleep(2)
begun = time.monotonic()
with rankzero.init(key="k", resume="allow") as run:
    print(time.monotonic() - begun)
    run.log({"loss": 2})`

it('reopens a run whose key a job in another directory holds, before the delivery timeout', async () => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const elsewhere = ['--key', 'k', '--dir', join(place.root, 'elsewhere')]
  const holder = place.start(['run', ...elsewhere, '--', PYTHON, '-c', HOLDER], envOf(place))
  await until('the holder', 60_000, () => holder.stdout().includes('ready'))
  const { stdout, stderr } = await place.run(['run', '--', PYTHON, '-c', REOPENS], envOf(place))
  expect(Number.parseFloat(stdout) * 1000, stderr).toBeLessThan(ATTACH_DELIVERY_MS)
  expect(place.rows('latest', '--metric', 'loss').map(({ value }) => value)).toEqual([1, 2])
})
