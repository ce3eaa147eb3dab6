/** PALS in PMIx mode sets no PMI_SIZE. It is proprietary, so its variables stand in for it. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, Place } from '../scenario/harness.ts'

it.each([
  ['\uFEFFa\r\na\r\nb\r\n', [[3, 4], true]],
  ['', [[0, 1], false]],
])('both clients take the world size from the node file %j', async (hosts, [ranks, isKnown]) => {
  const place = new Place()
  onTestFinished(() => place.dispose())
  writeFileSync(join(place.root, 'nodes'), hosts)
  const pals = { PALS_APID: 'x', PALS_RANKID: '3', PALS_LOCAL_RANKID: '1', PALS_LOCAL_SIZE: '2' }
  const env = {
    ...envOf(place),
    ...pals,
    PBS_NODEFILE: join(place.root, 'nodes'),
    RANKZERO_EXIT_TIMEOUT: '0',
  }
  const python = 'import rankzero; run = rankzero.init(); print([run.rank, run.world_size])'
  const node = `import { init } from '${join(CLI, '../../index.js')}'
const run = init(); console.log([run.rank, run.worldSize])`
  for (const argv of [
    [PYTHON, script(place, python)],
    [process.execPath, script(place, node, 'train.mjs')],
  ]) {
    const { stdout, stderr } = await place.start(argv, env).ended
    expect([JSON.parse(stdout), !stderr.includes('PMI_SIZE is unset')]).toEqual([ranks, isKnown])
  }
})
