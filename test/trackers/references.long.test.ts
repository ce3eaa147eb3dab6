/** References to a bucket of a real S3 server. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Place, until } from '../scenario/harness.ts'
import { installVersity, S3Server } from './s3-server.ts'

beforeAll(installVersity)

const place = new Place()
const server = new S3Server(place.root)
afterAll(async () => {
  await server.kill()
  place.dispose()
})

async function check(env: NodeJS.ProcessEnv = {}) {
  const { stdout } = await place.run(['artifacts', 'check', '--json'], { ...server.env, ...env })
  return stdout.trim().split('\n').map((line) => JSON.parse(line))
}

it('a prefix of more than one page and an object are listed, and check tells their changes', async () => {
  const bucket = await (await server.start()).bucket('data')
  for (let i = 0; i < 1005; i++) await bucket.put(`digits/${i} &+é.png`, 'old')
  await bucket.put('digits.csv', 'old')
  const script = join(import.meta.dirname, '../scenario/script.js')
  const done = await place.run(['run', '--nproc', '2', '--', process.execPath, script], {
    ...server.env, T_CODE: `run.use('s3://data/digits')
      await run.artifact('labels', { uri: 's3://data/digits.csv' }, { type: 'dataset' }).wait(120_000)`,
  })
  expect(done.code, done.stderr).toBe(0)
  await until('the end', 120_000, () => place.picture()?.state === 'ended')
  expect((await place.run(['status'])).stdout).toMatch(/data\/digits had 1,005 files, 2\.9 KiB, digest/)
  expect(await check()).toMatchObject([{ state: 'same', same: 1 }, { state: 'same', same: 1005 }])

  for (const key of ['digits.csv', 'digits/999 &+é.png', 'digits/more']) await bucket.put(key, 'new')
  await bucket.delete('digits/0 &+é.png')
  bucket.close()
  expect(await check()).toMatchObject([{ of: 'labels:1', state: 'changed', added: [], changed: [{}] }, {
    state: 'changed', same: 1003, added: [{ uri: 's3://data/digits/more' }],
    removed: [{ path: 'digits/0 &+é.png' }], changed: [{ after: { path: 'digits/999 &+é.png' } }],
  }])
  const unknown = { state: 'unknown', removed: [] }
  expect(await check({ AWS_SECRET_ACCESS_KEY: 'wrong' })).toMatchObject([unknown, unknown])
})
