/** A setup file for record.js: compresses the trace of each test that passed into this folder. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, hostname, tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { brotliCompressSync } from 'node:zlib'
import { Mutex } from 'async-mutex'
import { aroundEach } from 'vitest'
import { folderOf } from '../../packages/install.js'
import { CACHE } from '../../setup/stamps.js'
import { ROOT } from '../../setup/tiers.js'

const OF_THIS_MACHINE = [
  [CACHE, '/cache'],
  [ROOT, '/checkout'],
  [folderOf('wheel'), '/wheel'],
  [`${homedir()}/`, '/home/'],
  [`"${hostname()}"`, '"node"'],
] as const

function store(name: string, recorded: string): void {
  // The aggregator may have been killed within its last line.
  let text = recorded.slice(0, recorded.lastIndexOf('\n'))
  for (const [own, neutral] of OF_THIS_MACHINE) text = text.replaceAll(own, neutral)
  writeFileSync(join(import.meta.dirname, `${name.replace(/\W+/g, '-')}.jsonl.br`), brotliCompressSync(text))
}

/** A job learns its trace from the environment, so the tests of one file take turns. */
const turn = new Mutex()

aroundEach((runTest, { task }) =>
  turn.runExclusive(async () => {
    const folder = mkdtempSync(join(tmpdir(), 'rz-trace-'))
    const path = (process.env['RZ_TRACE'] = join(folder, 'trace'))
    try {
      await runTest()
      const name = `${basename(task.file.name).split('.')[0]} ${task.name}`
      if (task.result?.state === 'pass') store(name, readFileSync(path, 'utf8'))
    } finally {
      rmSync(folder, { recursive: true })
    }
  }),
)
