/** The Python client where the locale cannot encode its paths, arguments or environment. */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { begin, Place, until } from './harness.ts'

const ASCII = { LC_ALL: 'C', PYTHONUTF8: '0', PYTHONCOERCECLOCALE: '0' }
const TRAINER = `
import os, sys, rankzero
run = rankzero.init(config={"data": sys.argv[1], "raw": os.fsdecode(b"\\xff")})
run.log({"loss": 1})
if os.fork() == 0:
    run.log({"child": 2})
    os._exit(0)
os.wait()
os.mkdir(sys.argv[1])
open(os.path.join(sys.argv[1], sys.argv[1]), "w").close()
run.artifact("mod\\xe8le", sys.argv[1]).wait()
assert os.listdir(run.use("mod\\xe8le")) == [sys.argv[1]]
assert os.path.isdir(run.dir) and os.path.isdir(rankzero.read(run.dir).dir)
`

async function train(command: string[], env: NodeJS.ProcessEnv, directory: string): Promise<string> {
  const place = new Place()
  onTestFinished(() => place.dispose())
  const cwd = join(place.root, 'café')
  mkdirSync(cwd)
  const { code, stderr } = await begin([...command, PYTHON, script(place, TRAINER), 'données'], {
    cwd, env: { ...place.env, ...envOf(place), RANKZERO_DIR: '', RANKZERO_NAME: 'été', ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  }).ended
  expect(code, stderr).toBe(0)
  const status = await until('both points', 60_000, () => {
    const found = place.json<RunStatus>(['status', '--json', '--dir', join(cwd, directory)])
    return found.state === 'ended' && found.metrics.length === 2 ? found : null
  })
  expect(status).toMatchObject({ name: 'été', params: [{ value: 'données' }, { value: '\udcff' }] })
  return stderr
}

it('an ASCII locale, with UTF-8 in the directory, the arguments and the environment', async () => {
  expect(await train([], ASCII, 'rankzero')).not.toContain('UTF-8')
})

it('a directory and a variable that are not UTF-8', async () => {
  const enter = 'bad=$(printf "\\351"); mkdir "$bad"; cd "$bad"; export BAD=$bad; exec "$@"'
  const stderr = await train(['/bin/sh', '-c', enter, 'sh'], { LC_ALL: 'C.UTF-8' }, '\ufffd/rankzero')
  expect(stderr).toContain('is not valid UTF-8, so runs are stored in')
})
