import { describe, expect, it } from 'vitest'
import { changesIn, factsOf, fitted } from '../../lib/agent/provenance/core-patch.ts'
import { packagesOfLock, packagesOfNames } from '../../lib/agent/provenance/core-provenance.ts'

describe('installed packages', () => {
  it('in Python are the first of each normalized name on the search path', () => {
    expect(
      packagesOfNames([
        '/venv/torch-2.1.0.dist-info',
        '/venv/Typing_Extensions-4.9.dist-info',
        '/venv/README',
        '/usr/torch-1.13.dist-info',
      ]),
    ).toEqual({ torch: '2.1.0', 'typing-extensions': '4.9' })
  })

  it('in Node are the top-level ones, with their scopes', () => {
    const packages = {
      '': { version: '1' },
      'node_modules/zod': { version: '4' },
      'node_modules/@scope/tfjs': { version: '2' },
      'node_modules/zod/node_modules/inner': { version: '3' },
    }
    expect(packagesOfLock({ packages })).toEqual({ zod: '4', '@scope/tfjs': '2' })
  })
})

describe('the patch of uncommitted changes', () => {
  const part = (path: string, body: string): string => `diff --git a/${path} b/${path}\n${body}\n`
  const patchOf = (bytes: Buffer) => factsOf(fitted(changesIn(bytes), []))
  const output = (...parts: string[]): string =>
    `${parts.map(() => ':100644 M\ttrain.py\n').join('')}\n${parts.join('')}`
  const patch = (text: string): string | undefined => patchOf(Buffer.from(text)).patch?.toString()

  it('keeps text byte for byte, also lines that look like the exit status', () => {
    const text = part('paper.tex', '+naïve\n%1 is a comment')
    expect(patch(`${output(text)}\n%0`)).toBe(text)
  })

  it('names binary files and secret files without their content', () => {
    const text = part('train.py', '+lr = 0.1')
    const binary = part('w.pt', 'Binary files a/w.pt and b/w.pt differ')
    expect(patch(`${output(binary, part('.env', '+A=b'), text)}\n%0`)).toBe(
      '# left out: w.pt: binary or too large\n' +
        `# left out: .env: files of this kind usually contain secrets\n${text}`,
    )
  })

  it('is not stored when git failed or its output was cut', () => {
    const text = output(part('train.py', '+lr = 0.1'))
    expect(patchOf(Buffer.from(`${text}\n%128`))).toEqual({ facts: {}, patch: null })
    expect(patchOf(Buffer.from(text))).toEqual({
      facts: { changed: 1, leftOut: [{ path: 'train.py', why: 'too large' }] },
      patch: null,
    })
  })
})
