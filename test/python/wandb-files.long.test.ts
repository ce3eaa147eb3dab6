/** The wandb drop-in keeps the script's files, and its fallbacks do not change the script's control flow. */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place, Ended } from '../scenario/harness.ts'
import { envOf, PYTHON, script } from './kit.ts'

let place: Place
beforeEach(() => { place = new WheelPlace() })
afterEach(() => { place.dispose() })

async function take(code: string, env: NodeJS.ProcessEnv = {}): Promise<Ended> {
  const command = ['run', '--take', 'wandb', '--', PYTHON, script(place, code)]
  const done = await place.run(command, { ...envOf(place), ...env })
  expect(done.code, done.stderr).toBe(0)
  return done
}

function write(path: string, text: string): void {
  mkdirSync(dirname(join(place.root, path)), { recursive: true })
  writeFileSync(join(place.root, path), text)
}

const assetText = (name: string): string => {
  const { sha256 } = place.status().assets!.newest.find((asset) => asset.name === name)!
  return readFileSync(join(place.dir, '.assets', sha256!), 'latin1')
}

it('keeps run.dir where wandb puts it, and refers to a file that is too large for an asset', async () => {
  const { stdout, stderr } = await take(`
import os, wandb
run = wandb.init()
os.chdir("/")
open(os.path.join(run.dir, ".notes"), "w").write("small")
open(os.path.join(run.dir, "final.pt"), "wb").truncate(2**31 + 1)
print(run.dir)
`, { WANDB_DIR: 'out[1]' })
  const dir = stdout.trim()
  expect(dirname(dirname(dir))).toBe(join(place.root, 'out[1]/wandb'))
  expect(readdirSync(dir).toSorted()).toEqual(['.notes', 'final.pt'])
  expect(assetText('.notes')).toBe('small')
  const large = place.status().assets!.newest.find(({ name }) => name === 'final.pt')!
  expect(fileURLToPath(large.uri!)).toBe(join(dir, 'final.pt'))
  expect(stderr).toContain(`remains at ${dir}/final.pt`)
})

it('survives an unusable dir', async () => {
  const { stdout, stderr } = await take(`
import wandb
print(wandb.init(dir=__file__).dir)
`)
  expect(dirname(stdout.trim())).toBe(join(place.dir, '.wandb'))
  expect(statSync(stdout.trim()).isDirectory()).toBe(true)
  expect(stderr).toMatch(/run\.dir: .*set WANDB_DIR/)
})

it('encodes an image when it is created, and stores the images in a table', async () => {
  await take(`
import wandb
wandb.init()
buffer = [[0]]
first = wandb.Image(data_or_path=buffer)
buffer[0][0] = 255
wandb.log({"table": wandb.Table(["id", "image"], [[1, first]]), "black": wandb.Image([[0]], "L")})
`)
  expect(assetText('table.csv')).toBe('id,image\n1,table/0/1\n')
  expect(assetText('table/0/1.png')).toBe(assetText('black.png'))
})

it('without wandb, callbacks let training continue and decorators keep their function', async () => {
  write('wandb/run-1/files/model.pt', '')
  const { stderr } = await take(`
from wandb.integration.catboost import WandbCallback
from wandb.integration.metaflow import wandb_log
assert WandbCallback().after_iteration(None) is True
assert wandb_log(lambda: 1)() == wandb_log(datasets=True)(lambda: 1)() == 1
`)
  expect(stderr).toMatch(/catboost\.WandbCallback: .*saves no model/)
})

it('warns that an installed package cannot be tapped, and uses the fallback callbacks', async () => {
  write('wandb/__init__.py', 'raise AssertionError("broken")')
  const { stderr } = await take(`
import wandb
from wandb.integration import catboost
wandb.init()
catboost.WandbCallback()
`)
  expect(stderr.split('\n').filter((line) => line.includes('shown once'))).toEqual([
    expect.stringContaining('the installed wandb cannot be imported (AssertionError: broken)'),
    expect.stringContaining('logs nothing and saves no model'),
  ])
})
