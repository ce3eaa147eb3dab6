/** The bundled Kafka client, without a broker. test/trackers/kafka.long.test.ts uses a real one. */
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { expect, it } from 'vitest'
import { checkKafka } from '../../lib/backend/kafka/check.ts'
import { decompressSnappy } from '../../lib/backend/kafka/core-snappy.ts'
import { TopicReader } from '../../lib/backend/kafka/reader.ts'
import { accessOf } from './topic.ts'

it('splits the snappy framing of Java clients into blocks', () => {
  const blocksOf = (hex: string): string[] =>
    decompressSnappy(Buffer.from(hex, 'hex'), (block) => block).map((one) => Buffer.from(one).toString('hex'))
  const header = '82534e41505059000000000100000001'
  expect(blocksOf(`${header}00000002aabb00000001cc`)).toEqual(['aabb', 'cc'])
  expect(blocksOf('8253aabb')).toEqual(['8253aabb'])
  expect(() => blocksOf(`${header}00000009aa`)).toThrow('truncated')
})

it.each([
  [{ RANKZERO_KAFKA_MECHANISM: 'oauthbearer' }, 'no token is set'],
  [{ RANKZERO_KAFKA_USER: 'ada' }, 'without a password'],
  [{ RANKZERO_KAFKA_TOKEN: 't', RANKZERO_KAFKA_OAUTH_EXTENSIONS: 'pool' }, "contains 'pool'"],
  [{ RANKZERO_KAFKA_CLIENT_CERT: '/missing/client.pem' }, '/missing/client.pem'],
  [{ RANKZERO_KAFKA_CLIENT_KEY: '/missing/client.key' }, 'has no client certificate'],
])('refuses %j before it connects', async (env, reason) => {
  const { findings } = await checkKafka({ servers: '127.0.0.1:1', topic: 't' }, await accessOf(env))
  expect(findings.find(({ level }) => level === 'error')?.what).toContain(reason)
})

it('says why a relay cannot read from a server that hangs up', async () => {
  const server = createServer((socket) => socket.resume().end()).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const lines: string[] = []
  const reader = new TopicReader({
    brokers: [`127.0.0.1:${(server.address() as AddressInfo).port}`],
    topic: 't',
    partitions: null,
    group: 'g',
    access: await accessOf(),
    report: (line) => lines.push(line),
    take: () => {},
    hasRoom: () => true,
  })
  void reader.start()
  try {
    await expect.poll(() => lines[0], { timeout: 20_000 }).toMatch(/^topic t cannot be read: .+; retrying$/)
  } finally {
    await reader.close()
    server.close()
  }
})
