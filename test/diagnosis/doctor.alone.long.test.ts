import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join, resolve } from 'node:path'
import { expect, test } from 'vitest'
import { checkTorch, torchFindings } from '../../lib/cli/doctor/torch.ts'
import { scratch } from '../journal/helpers.ts'

const PYTHON = resolve(import.meta.dirname, '../../.cache/venv/bin/python')
const env = { ...process.env, PATH: [dirname(PYTHON), process.env['PATH']].join(delimiter) }

function withFile(path: string, code: string): NodeJS.ProcessEnv {
  const dir = scratch()
  mkdirSync(dirname(join(dir, path)), { recursive: true })
  writeFileSync(join(dir, path), code)
  return { ...env, PYTHONPATH: dir }
}

test('all checks work with the supported PyTorch', async () => {
  expect(await checkTorch(env)).toEqual({ version: expect.stringMatching(/^2\./) as string, off: {} })
})

test('a missing private API is named with its check', async () => {
  const remove = 'import torch._dynamo.callback as c\ndel c.CompilationCallbackHandler.run_end_callbacks\n'
  const findings = torchFindings(await checkTorch(withFile('sitecustomize.py', remove)), true)
  expect(findings.map(({ what }) => what)).toEqual([
    expect.stringMatching(/'compilation' is off.*run_end_callbacks/),
  ])
})

test('a PyTorch that cannot be imported is reported as untested', async () => {
  const broken = withFile('torch/__init__.py', 'raise ImportError("libcudnn.so.9 is missing")')
  expect(await checkTorch(broken)).toMatchObject({ error: 'ImportError: libcudnn.so.9 is missing' })
})
