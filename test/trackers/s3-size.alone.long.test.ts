/**
 * Many files and a large file, in bounded memory. At full size, the server needs 40 GB of disk while it joins
 * the parts.
 */
import { readdirSync, readFileSync, renameSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { digestOf, makeStore } from '../../lib/artifact/index.ts'
import { sha256Of } from '../../lib/s3/connection.ts'
import { said } from '../artifact/kit.ts'
import { withRegistry } from '../artifact/versions.ts'
import { CLI } from '../scenario/harness.ts'
import { sized } from '../setup/tier.ts'
import { Lab, URI, type Machine } from './s3-lab.ts'
import { installVersity } from './s3-server.ts'

beforeAll(installVersity)

const [FILES, BYTES] = sized<[number, number]>({ long: [5000, 1e9], full: [100_000, 20e9] })
const timeout = 3_600_000
const REPORT = 'data:text/javascript,'
  + 'process.on("exit", () => console.error(JSON.stringify(process.resourceUsage())))'

/** Runs `rankzero artifacts`, which may use so many MiB, and resolves to its JSON. */
async function within(mibMax: number, machine: Machine, ...words: string[]): Promise<unknown> {
  const begun = performance.now()
  const { code, stdout, stderr } =
    await machine.run([process.execPath, '--import', REPORT, CLI, 'artifacts', ...words, '--json'])
  expect(code, stderr).toBe(0)
  const { maxRSS, userCPUTime, systemCPUTime } = JSON.parse(stderr) as NodeJS.ResourceUsage
  console.log(`${words[0]}: ${Math.round((performance.now() - begun) / 1000)} s, `
    + `${Math.round((userCPUTime + systemCPUTime) / 1e6)} s of CPU, ${maxRSS >> 10} MiB`)
  expect(maxRSS >> 10).toBeLessThan(mibMax)
  return JSON.parse(stdout)
}

test(`a version of ${FILES} files, and the next with one more`, { timeout }, async () => {
  const lab = await new Lab().start()
  const machine = lab.machine(lab.server.env)
  const store = makeStore(machine.dir)
  const files = Array.from({ length: FILES + 1 }, (_, i) => {
    const [text, sha256] = [`file ${i}`, sha256Of(`file ${i}`)]
    writeFileSync(join(store, sha256), text)
    return { path: `${i}.txt`, size: text.length, sha256, rank: 0 }
  })
  withRegistry(machine.dir, (registry) => registry.commit(said(files.slice(1))))
  await within(600, machine, 'push')
  withRegistry(machine.dir, (registry) => registry.commit(said(files, { step: 2 })))
  const { sent } = await within(600, machine, 'push') as { sent: { contents: number } }
  expect(sent.contents).toBeLessThan(6)
  await within(600, machine, 'get', 'net', '--remote', URI, '--out', 'out')
  expect(readdirSync(join(machine.root, 'out'))).toHaveLength(FILES + 1)
  expect(readFileSync(join(machine.root, 'out/107.txt'), 'utf8')).toBe('file 107')
})

test(`one file of ${BYTES / 1e9} GB`, { timeout }, async () => {
  const lab = await new Lab().start()
  const machine = lab.machine(lab.server.env)
  const sparse = join(machine.folder(1000), 'file-0')
  truncateSync(sparse, BYTES)
  const content = digestOf(sparse, { bytesMax: Infinity })
  renameSync(sparse, join(makeStore(machine.dir), content.sha256))
  withRegistry(machine.dir, (registry) => registry.commit(said([{ path: 'large', rank: 0, ...content }])))
  await within(300, machine, 'push')
  await within(300, machine, 'get', 'net', '--remote', URI, '--out', 'out')
  expect(statSync(join(machine.root, 'out/large')).size).toBe(BYTES)
})
