/** The query of docs/guide/buckets.md, in each engine, against `export`. */
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import type { Row } from '../../lib/record/row.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { sized } from '../setup/tier.ts'
import { condaProgram } from '../trackers/s3-server.ts'
import { useServer } from './kit.ts'

const siteOf = useServer()
const RUNS = sized({ long: 20, full: 100 })
const GUIDE = readFileSync(join(import.meta.dirname, '../../docs/guide/buckets.md'), 'utf8')

const exampleOf = (engine: string, place: string): string =>
  (GUIDE.split(`### ${engine}\n`)[1]?.split(/```\w*\n/)[1] ?? '').replaceAll(/s3a?:\/\/bucket\/runs/g, place)

it(`gives the best validation loss per learning rate over ${RUNS} runs`, async (context) => {
  const site = siteOf(context)
  const a = await site.machine({ AWS_ENDPOINT_URL_S3: site.server.url })
  const sweep = [process.execPath, join(import.meta.dirname, 'sweep.js'), `${RUNS}`]
  await a.ok('run', '--exit-timeout', '120', '--', ...sweep)
  const laptop = await site.machine({ AWS_ENDPOINT_URL_S3: site.server.url })
  const code = `import { runs } from '${join(import.meta.dirname, '../../dist/read.js')}'
    for (const run of runs()) console.log(JSON.stringify([run.params.lr, [...run.rows('val/loss')]]))`
  const all = await laptop.objects<[number, Row[]]>(process.execPath, '--input-type=module', '-e', code)
  expect([all.length, all.at(-1)?.[1]]).toMatchObject([RUNS, await laptop.exported('--metric', 'val/loss')])
  const best = new Map<number, number>()
  for (const [lr, rows] of all) {
    for (const { value } of rows) best.set(lr, Math.min(Number(value), best.get(lr) ?? Infinity))
  }
  const expected = [...best].sort(([x], [y]) => x - y)
  expect(expected.map(([, loss]) => loss >= 1)).toEqual([true, true, true, true])
  const answerOf = async (python: string, code: string, env = {}): Promise<unknown> => {
    const { code: status, stdout, stderr } = await a.run([python, '-c', `import json\n${code}`], env)
    expect(status, stderr).toBe(0)
    return JSON.parse(stdout.trim().split('\n').at(-1) ?? '')
  }
  // DuckDB and Spark would download their S3 drivers, so they read the files that the machine has uploaded.
  const sql = JSON.stringify(exampleOf('DuckDB', a.cache))
  expect(
    await answerOf(VENV_PYTHON, `import duckdb\nprint(json.dumps(duckdb.sql(${sql}).fetchall()))`),
  ).toEqual(expected)
  const polars = `${exampleOf('polars', site.url)}print(json.dumps(best.rows()))`
  expect(
    await answerOf(VENV_PYTHON, polars, { AWS_ENDPOINT_URL: site.server.url, AWS_ALLOW_HTTP: 'true' }),
  ).toEqual(expected)
  if (!sized({ long: false, full: true })) return
  const python = join(dirname(condaProgram('pyspark', '4.1.2', 'pyspark')), 'python')
  const spark = `from pyspark.sql import SparkSession
spark = SparkSession.builder.master("local-cluster[2,1,1024]").getOrCreate()
${exampleOf('Spark', 'runs')}rows = [list(row) for row in best.collect()]
assert spark._jsc.sc().getExecutorMemoryStatus().size() == 3
print(json.dumps(rows))`
  await a.ok('/bin/ln', '-s', a.cache, 'runs')
  expect(await answerOf(python, spark, { SPARK_LOCAL_IP: '127.0.0.1' })).toEqual(expected)
})
