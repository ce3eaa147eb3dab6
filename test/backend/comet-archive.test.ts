/** The zip file of a Comet offline archive, as Python's zipfile reads it. */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { Members, writeArchive } from '../../lib/backend/comet/archive.ts'

const READ = `import json, sys, zipfile
archive = zipfile.ZipFile(sys.argv[1])
print(json.dumps({name: archive.read(name).decode() for name in archive.namelist()}))`

const dir = mkdtempSync(join(tmpdir(), 'rz-archive-'))
const path = join(dir, 'run.zip')
afterAll(() => rmSync(dir, { recursive: true }))

function write(failure?: Error): Promise<void> {
  const members = new Members(dir)
  async function* lines(): AsyncGenerator<string> {
    for (let i = 0; i < 20_000; i++) yield 'größe\n'
    members.addText('abc', 'added while reading')
    members.addText('def', '')
    if (failure !== undefined) throw failure
  }
  return writeArchive(path, '{}', lines(), members)
}

test('has the files that the messages added, and a failure keeps the previous archive', async () => {
  await write()
  expect(JSON.parse(execFileSync('python3', ['-c', READ, path], { encoding: 'utf8' }))).toEqual({
    'experiment.json': '{}',
    'messages.json': 'größe\n'.repeat(20_000),
    'abc-0': 'added while reading',
    'def-1': '',
  })
  const before = readFileSync(path)
  await write()
  await expect(write(new Error('unreadable ledger'))).rejects.toThrow('unreadable ledger')
  expect(readFileSync(path)).toEqual(before)
  expect(readdirSync(dir)).toEqual(['run.zip'])
})
