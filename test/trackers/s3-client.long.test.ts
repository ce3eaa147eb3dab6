/** The S3 client against a real server. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openBucket, type Bucket, type S3Object } from '../../lib/s3/index.ts'
import { S3Server } from './s3-server.ts'

const dir = mkdtempSync(join(tmpdir(), 'rankzero-s3-'))
const server = new S3Server(dir)
beforeAll(async () => { await server.start() })
afterAll(async () => {
  await server.kill()
  rmSync(dir, { recursive: true })
})

async function listed(bucket: Bucket, prefix: string): Promise<S3Object[]> {
  const all = []
  for await (const object of bucket.list(prefix)) all.push(object)
  return all
}

test('keys with special characters are written, listed, read and deleted unchanged', async () => {
  const bucket = await server.bucket('keys')
  for (const key of ['a b+c', 'x/%41?#&=', '<Key>&amp;"\'', 'größe/(模型)*!']) {
    await bucket.put(key, key)
    const { size, etag } = (await bucket.head(key))!
    expect(size).toBe(Buffer.byteLength(key))
    expect(await listed(bucket, key)).toMatchObject([{ key, size, etag }])
    expect(await bucket.get(key, size)).toEqual({ bytes: Buffer.from(key), etag })
    await expect(bucket.get(key, size - 1)).rejects.toThrow('exceeds the limit')
    await bucket.delete(key)
    expect([await bucket.head(key), await bucket.get(key, size)]).toEqual([null, null])
  }
})

test('a listing has all pages', async () => {
  const bucket = await server.bucket('pages')
  const keys = Array.from({ length: 2100 }, (_, i) => `file ${1000 + i}`)
  for (const key of keys) writeFileSync(join(server.data, 'pages', key), '')
  expect((await listed(bucket, '')).map(({ key }) => key)).toEqual(keys)
})

test('of conditional writes at the same time, exactly one succeeds', async () => {
  const bucket = await server.bucket('conditions')
  for (let round = 0; round < 20; round++) {
    const etag = (await bucket.head('a'))?.etag ?? null
    const written = await Promise.all([0, 1, 2, 3].map((i) => bucket.put('a', `${round} ${i}`, etag)))
    expect(written.filter(Boolean)).toHaveLength(1)
    expect(String((await bucket.get('a', 9))?.bytes)).toBe(`${round} ${written.indexOf(true)}`)
  }
})

test('a wrong region is corrected, and other mistakes come with their remedy', async () => {
  await server.bucket('errors')
  const list = (name: string, env = {}) => listed(openBucket(name, { ...server.env, ...env }), '')
  expect(await list('errors', { AWS_REGION: 'eu-west-1' })).toEqual([])
  await expect(list('errors', { AWS_SECRET_ACCESS_KEY: 'wrong' })).rejects
    .toMatchObject({ reason: 'SignatureDoesNotMatch', remedy: expect.stringContaining('AWS_ACCESS_KEY_ID') })
  await expect(list('absent')).rejects.toMatchObject({ remedy: 'create the bucket, or correct its name' })
})
