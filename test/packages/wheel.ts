/** rankzero as `pip install` gives it, for tests that must not reach into the checkout. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { Place } from '../scenario/harness.ts'
import { exclusive } from '../setup/exclusive.ts'
import { folderOf, install } from './install.js'

const FOLDER = folderOf('wheel')
await exclusive(FOLDER, () => install('wheel'))

/** Has the wheels of rankzero and of its Node. */
export const WHEELS = join(FOLDER, 'wheels')
export const BIN = join(FOLDER, 'venv/bin')
export const RANKZERO = join(BIN, 'rankzero')
/** On PYTHONPATH, it makes any Python one that has rankzero installed. */
export const SITE = join(FOLDER, 'venv/lib', readdirSync(join(FOLDER, 'venv/lib'))[0]!, 'site-packages')

/** Its command is in another environment than the script's Python, as after `pipx install`. */
export class WheelPlace extends Place {
  override readonly command = [RANKZERO]
  override readonly client = { PYTHONPATH: SITE }
}
