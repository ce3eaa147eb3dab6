/** What security.test.ts and security.long.test.ts share. */
import { afterEach } from 'vitest'
import { bindWide, keysOf, type Router, type RunKeys } from '../../lib/transport/index.ts'

export const cleanups: (() => void)[] = []

export const KEYS = keysOf(Buffer.alloc(32, 1))

export async function until(what: string, check: () => boolean, ms = 10_000): Promise<void> {
  const end = performance.now() + ms
  while (!check()) {
    if (performance.now() > end) throw new Error(`waited ${ms} ms in vain: ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
}

export async function echo(keys: RunKeys = KEYS): Promise<{ router: Router; heard: string[] }> {
  const heard: string[] = []
  const router: Router = await bindWide({
    port: 0,
    keys,
    onFrame: (peer, frame) => {
      heard.push(frame.toString())
      router.send(Buffer.from(peer), Buffer.from(frame))
    },
  })
  cleanups.push(() => router.close())
  return { router, heard }
}

export function registerHooks(): void {
  afterEach(() => {
    for (const clean of cleanups.splice(0)) clean()
  })
}
