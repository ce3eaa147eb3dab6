/** Connections that never complete their handshake. */
import { connect, type Socket } from 'node:net'
import { describe, expect, it } from 'vitest'
import { cleanups, echo, registerHooks, until } from './security-kit.ts'

registerHooks()

describe('with a secret', () => {
  it('what is no ZMTP, and what says nothing, is closed and counted', async () => {
    const { router, heard } = await echo()
    const closed: string[] = []
    const knock = (name: string, text: string): Socket => {
      const socket = connect(router.port, '127.0.0.1')
      socket.on('error', () => {}).on('close', () => closed.push(name))
      socket.write(text)
      socket.resume()
      cleanups.push(() => socket.destroy())
      return socket
    }
    knock('http', `GET / HTTP/1.1\r\nHost: x\r\n\r\n${'x'.repeat(200)}`)
    knock('mute', '')
    await until('both closed', () => closed.length === 2)
    await until('both counted', () => router.denied === 2)
    expect(heard).toEqual([])
  })
})
