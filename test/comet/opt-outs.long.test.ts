/** One script with each opt-out: what Comet gets from comet_ml alone, and through rankzero. */
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { Scripts } from '../frameworks/kit.ts'
import { script } from '../python/kit.ts'
import type { StandIn } from './index.ts'
import { newServer, sentByUs, TAKE } from './oracle.ts'
import { withSdk } from './vendor.ts'

const SCRIPT = `import json, os, pathlib, sys, time, comet_ml
if "comet_ml.env_logging" in sys.modules:
    comet_ml.env_logging.CLOUD_METADATA_MAPPING.clear()
options = json.loads(os.environ["OPTIONS"])
experiment = comet_ml.Experiment(project_name="p", log_git_patch=False, **options)
print("a printed line")
experiment.log_parameters({"lr": 0.1})
experiment.log_metric("loss", 1, step=0)
pathlib.Path("notes.txt").write_text("text")
experiment.log_asset("notes.txt")
artifact = comet_ml.Artifact("net", "model", aliases=["best"])
artifact.add("notes.txt", "net.pt")
experiment.log_artifact(artifact)
time.sleep(2)
experiment.end()
`

function received({ desk }: StandIn) {
  const [view] = desk.experiments()
  const all = JSON.stringify(view)
  const words = { remote: 'unannounced', packages: 'mlflow', system: 'Linux', console: 'a printed line' }
  const details = JSON.stringify({ ...view, assets: [] })
  return {
    files: view?.assets.map(({ fileName }) => fileName.split('/').at(-1)).toSorted(),
    artifacts: view?.artifacts.map(({ name, type }) => [name, type]),
    parameters: ['lr', 'epochs'].filter((name) => name in (view?.parameters ?? {})),
    details: Object.entries(words).flatMap(([name, word]) => (details.includes(word) ? name : [])),
    hasAlias: all.includes('"best"'),
  }
}

it.each<{ options?: object; env?: NodeJS.ProcessEnv; file?: string }>([
  {},
  { options: { log_git_metadata: false, log_code: false, auto_output_logging: false } },
  { env: { COMET_AUTO_LOG_ENV_HOST: 'false', COMET_AUTO_LOG_CLI_ARGUMENTS: 'false' } },
  { file: '[comet_auto_log]\nenv_details = false\ncode = false\n' },
])(
  'with %j',
  async ({ options = {}, env = {}, file = '' }) => {
    const place = new Scripts()
    onTestFinished(() => place.dispose())
    const git = (words: string) => execFileSync('git', words.split(' '), { cwd: place.folder })
    git('init -q')
    git('remote add origin https://git.example.com/unannounced.git')
    git('-c user.name=a -c user.email=a@example.com commit -q --allow-empty -m first')
    writeFileSync(join(place.folder, '.comet.config'), file)
    const args = [script(place, SCRIPT, 'frameworks/job.py'), '--epochs', '3']
    const own = { ...env, OPTIONS: JSON.stringify(options) }

    const server = await newServer()
    const withDetails = ['env', '-u', 'COMET_AUTO_LOG_ENV_DETAILS', place.python, ...args]
    const alone = await withSdk({ url: server.url, dir: place.folder, env: own }, ...withDetails)
    expect(alone.code, alone.stderr).toBe(0)
    expect(received(await sentByUs(place, TAKE, args, own))).toEqual(received(server))
    expect(received(server).files).toContain('notes.txt')
  },
  180_000,
)
