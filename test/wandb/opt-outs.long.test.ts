/** One script with each opt-out: through rankzero, W&B gets what it gets from the real wandb alone. */
import { execFileSync } from 'node:child_process'
import { beforeAll, expect, it } from 'vitest'
import { environment } from '../frameworks/environment.ts'
import { script } from '../python/kit.ts'
import { openSite } from './sdk.ts'
import type { FakeRun } from './server.js'

let python: string
beforeAll(async () => {
  python = await environment('wandb', 'newest')
})

const SCRIPT = `import json, pathlib, sys, time, wandb
settings = wandb.Settings(**json.loads(sys.argv[1]))
run = wandb.init(config={"lr": 1, "patient": 2}, config_exclude_keys=["patient"], settings=settings)
for name in "patients.csv", "notes.txt":
    pathlib.Path(run.dir, name).write_text("text")
    run.save(str(pathlib.Path(run.dir, name)), base_path=run.dir)
run.log({"loss": 1})
time.sleep(2)
run.finish()
`

function received(run: FakeRun) {
  const all = JSON.stringify([run.facts, run.lines, [...run.files.values()].map(String)])
  return {
    files: ['patients.csv', 'notes.txt', 'requirements.txt'].filter((name) => run.files.has(name)),
    config: ['lr', 'patient'].filter((name) => name in run.config),
    words: ['unannounced', 'Linux'].filter((word) => all.includes(word)),
    isAliased: run.facts['host'] === 'cluster',
  }
}

it.each<object>([
  {},
  { disable_git: true, ignore_globs: ['*.csv'], host: 'cluster' },
  { x_disable_meta: true, x_save_requirements: false },
  { x_disable_machine_info: true },
])(
  'with %j',
  async (settings) => {
    const site = await openSite(python)
    const git = (words: string) => execFileSync('git', words.split(' '), { cwd: site.place.root })
    git('init -q')
    git('remote add origin https://git.example.com/unannounced.git')
    git('-c user.name=a -c user.email=a@example.com commit -q --allow-empty -m first')
    const command = [python, script(site.place, SCRIPT), JSON.stringify(settings)]
    const env = { RANKZERO_PROVENANCE: 'yes' }
    for (const done of [
      await site.run(command),
      await site.rankzero(
        ['run', '--take', 'wandb', '--backend', 'wandb', '--nproc', '1', '--', ...command],
        env,
      ),
    ])
      expect(done.code, done.stderr).toBe(0)
    const [alone, through] = site.server.runs.map(received)
    expect(through).toEqual(alone)
    expect(alone?.files).toContain('notes.txt')
  },
  180_000,
)
