/** Runs wandb_artifacts.py, which holds for the stand-in and for the real wandb. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { openRegistry, type Version } from '../../lib/artifact/registry.ts'
import type { Place } from '../scenario/harness.ts'
import { envOf } from './kit.ts'

const SCRIPT = join(import.meta.dirname, 'wandb_artifacts.py')

export function versionsIn(place: Place): Version[] {
  const registry = openRegistry(place.dir)
  try {
    return registry.list()
  } finally {
    registry.close()
  }
}

export const stagedIn = (place: Place): string[] =>
  readdirSync(place.dir).filter((name) => name.startsWith('.staging'))

export async function checkArtifacts(place: Place, python: string): Promise<void> {
  const take = async (ranks: number, ...args: string[]): Promise<string> => {
    rmSync(join(place.root, 'rank0'), { recursive: true, force: true })
    const command = ['run', '--take', 'wandb', '--nproc', `${ranks}`, '--', python, SCRIPT, ...args]
    const done = await place.run(command, { ...envOf(place), WANDB_DATA_DIR: join(place.root, 'cache') })
    expect(done.code, done.stderr).toBe(0)
    return done.stderr
  }
  mkdirSync(join(place.root, 'external'))
  writeFileSync(join(place.root, 'external/e.txt'), 'external')
  expect(await take(2, 'produce', 'p')).not.toContain('shown once')
  expect(versionsIn(place)).toMatchObject([
    { name: '%2E.', version: 1, type: 'dataset', state: 'complete', metadata: { rows: 2 } },
    ...[0, 1, 2].map((step) => ({ name: 'net', version: step + 1, files: 1, step, metrics: { loss: step } })),
  ])
  expect(await take(1, 'consume', 'p')).toMatch(/gs:\/\/bucket\/big.bin are not downloaded/)
  const [, first, , , last] = versionsIn(place)
  expect(first!.aliases).toEqual(['oldest'])
  expect(last!.used.toSorted()).toEqual(['%2E.:1', 'net:1', 'net:2'])
  await take(1, 'other_project', 'q')
  expect(stagedIn(place)).toEqual([])
  expect(readdirSync(place.root)).not.toContain('cache')
}
