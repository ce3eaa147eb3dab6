/** pip must not install a wheel on a macOS whose loader would refuse its ZeroMQ binary. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { PYTHON } from '../python/kit.ts'
import { ROOT } from '../setup/tiers.js'

const MACH_O_HEADER_BYTES = 32
const LC_BUILD_VERSION = 0x32

/** The minimum version of macOS in a Mach-O file's load commands, as a wheel's tag spells it. */
function minimumOf(binary: Buffer): string {
  let at = MACH_O_HEADER_BYTES
  while (binary.readUInt32LE(at) !== LC_BUILD_VERSION) at += binary.readUInt32LE(at + 4)
  return `${binary.readUInt16LE(at + 14)}_${binary.readUInt8(at + 13)}`
}

it('each macOS wheel is tagged with the version that its ZeroMQ needs', () => {
  const code = 'import json, pypi.targets; print(json.dumps(pypi.targets.TARGETS))'
  const printed = execFileSync(PYTHON, ['-B', '-c', code], { cwd: join(ROOT, 'native'), encoding: 'utf8' })
  const targets = (JSON.parse(printed) as [string, string][]).filter(([tag]) => tag.startsWith('macosx'))
  expect(targets).toHaveLength(2)
  for (const [tag, folder] of targets) {
    const binary = readFileSync(join(ROOT, 'node_modules/zeromq/build', folder, 'addon.node'))
    expect(tag).toContain(`macosx_${minimumOf(binary)}_`)
  }
})
