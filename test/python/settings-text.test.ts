/** Settings that the locale, or UTF-8 itself, cannot encode. */
import { spawnSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { CLIENT, PYTHON } from './kit.ts'

const LOCALES = { 'UTF-8': { LC_ALL: 'C.UTF-8' }, ASCII: { LC_ALL: 'C', PYTHONUTF8: '0' } }
const READ = String.raw`
import json, os
from rankzero._base.settings import read_settings
results = []
for path in ("/a/\ud800", "/a/\udce9", "/a/caf\xe9"):
    for code, env in (({"dir": path}, {}), ({}, {"RANKZERO_DIR": path})):
        warnings = []
        directory = read_settings(code, env, warnings.append).dir
        results.append([os.fsencode(directory).decode("utf-8"), warnings])
print(json.dumps(results))`

it.each(Object.entries(LOCALES))('the runs directory is always valid UTF-8 (%s locale)', (_, locale) => {
  const env = { ...process.env, PYTHONPATH: CLIENT, PYTHONCOERCECLOCALE: '0', ...locale }
  const { status, stdout, stderr } = spawnSync(PYTHON, ['-c', READ], { env, encoding: 'utf8' })
  expect(status, stderr).toBe(0)
  const replaced = (path: string) => [path, [expect.stringContaining(`runs are stored in ${path} instead`)]]
  const expected = [replaced('/a/\ufffd\ufffd\ufffd'), replaced('/a/\ufffd'), ['/a/café', []]]
  expect(JSON.parse(stdout)).toEqual(expected.flatMap((one) => [one, one]))
})
