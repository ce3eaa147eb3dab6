import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { linesOf } from '../../lib/daemon/pipe-lines.ts'

test('lines are the same wherever the bytes are cut', async () => {
  const bytes = Buffer.from('größe 😀\n\na\u2028b\nlast')
  for (let cut = 0; cut <= bytes.length; cut++) {
    const lines = []
    const pipe = Readable.from([bytes.subarray(0, cut), bytes.subarray(cut)], {
      objectMode: false, highWaterMark: 1,
    })
    for await (const line of linesOf(pipe)) lines.push(line)
    expect(lines).toEqual(['größe 😀', '', 'a\u2028b', 'last'])
  }
})

test('a pipe that breaks ends after its last whole line', async () => {
  const pipe = new Readable({ read() {} })
  pipe.push('whole\nhal')
  const lines = []
  for await (const line of linesOf(pipe)) {
    lines.push(line)
    pipe.destroy(new Error('ECONNRESET'))
  }
  expect(lines).toEqual(['whole'])
})
