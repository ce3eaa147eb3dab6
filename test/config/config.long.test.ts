/** Configuration files of other users. Needs root. */
import { chownSync } from 'node:fs'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { problems, registerHooks, write } from './config-kit.ts'

registerHooks()

describe('a key', () => {
  it("is not taken by a command in another user's file, unless that is root", () => {
    const path = write('c.json', { cometApiKey: { command: ['true'] } }, 0o644)
    vi.spyOn(process, 'getuid').mockReturnValue(4242)
    onTestFinished(() => {
      vi.restoreAllMocks()
    })
    expect(problems()).toEqual([])
    chownSync(path, 4242, 4242)
    expect(problems()).toEqual([])
    chownSync(path, 4243, 4243)
    expect(problems()).toMatchObject([{ remedy: 'use a file you own' }])
  })
})
