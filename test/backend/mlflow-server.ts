/** An MLflow server for tests, and what its own client reads there. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { VENV_PYTHON } from '../python/kit.ts'
import type { Place } from '../scenario/harness.ts'
import { freePort, Server } from './servers.ts'

export class MlflowServer extends Server {
  private readonly place: string

  private constructor(port: number, place: string) {
    super(port, place, '/health', [
      '-m', 'mlflow', 'server', '--host', '127.0.0.1', '--port', `${port}`, '--workers', '1',
      '--backend-store-uri', `sqlite:///${join(place, 'mlflow.db')}`,
      '--artifacts-destination', join(place, 'files'),
    ])
    this.place = place
  }

  static async begin(): Promise<MlflowServer> {
    const server = new MlflowServer(await freePort(), mkdtempSync(join(tmpdir(), 'rz-mlflow-')))
    await server.start()
    return server
  }

  remove(): void {
    this.kill()
    rmSync(this.place, { recursive: true, force: true })
  }
}

/** All runs of an experiment. */
const READ = `
import json, sys, mlflow
client = mlflow.MlflowClient(sys.argv[1])
experiment = client.get_experiment_by_name(sys.argv[2])
def files(run, path=None):
    for each in client.list_artifacts(run, path):
        yield from files(run, each.path) if each.is_dir else [(each.path, each.file_size)]
print(json.dumps([{
  "name": run.info.run_name, "status": run.info.status, "params": run.data.params, "tags": run.data.tags,
  "series": {key: [[one.step, str(one.value)] for one in client.get_metric_history(run.info.run_id, key)]
             for key in run.data.metrics},
  "files": (found := dict(files(run.info.run_id))),
  "output": "output.txt" in found and open(client.download_artifacts(run.info.run_id, "output.txt")).read(),
} for run in client.search_runs([experiment.experiment_id])]))`

export interface RunRead {
  name: string
  status: string
  params: Record<string, string>
  tags: Record<string, string>
  series: Record<string, [step: number, value: string][]>
  /** Sizes in bytes, by path. */
  files: Record<string, number>
  /** What ranks have printed; false: nothing. */
  output: string | false
}

/** `env`: variables of the client, such as its login. */
export const read = (server: Server, experiment: string, env: NodeJS.ProcessEnv = {}): RunRead[] =>
  ask(READ, server, experiment, env)

function ask<Answer>(program: string, server: Server, name: string, own: NodeJS.ProcessEnv = {}): Answer {
  const argv = ['-c', program, server.url, name]
  const env = { ...process.env, ...own }
  const done = spawnSync(VENV_PYTHON, argv, { env, encoding: 'utf8', maxBuffer: 1 << 28 })
  if (done.status !== 0) throw new Error(done.stderr)
  return JSON.parse(done.stdout) as Answer
}

/** What the server has is what the run has: each row once, in order, as the ledger says it. */
export function expectWhole(server: Server, place: Place, project: string, env?: NodeJS.ProcessEnv): void {
  const [run, ...others] = read(server, project, env)
  expect(others).toEqual([])
  expect(run).toMatchObject({ status: 'FINISHED', tags: { 'rankzero.run': place.runs()[0]! } })
  const wanted: Record<string, [number, number][]> = {}
  for (const { metric, step, value, min, max, std, count } of place.rows()) {
    const differing = [['/min', min], ['/max', max], ['/std', std]] as const
    // One rank alone, as at the end, differs from nobody.
    for (const [name, each] of [['', value] as const, ...count > 1 ? differing : []]) {
      (wanted[metric + name] ??= []).push([step, Number(each)])
    }
  }
  const names = Object.keys(run!.series).filter((name) => !/^system\/|\/coverage$/.test(name))
  expect(names.sort()).toEqual(Object.keys(wanted).sort())
  for (const [name, points] of Object.entries(wanted)) {
    expect(run!.series[name]!.map(([step, value]) => [step, Number(value)]), name).toEqual(points)
  }
}

const READ_MODEL = `
import json, pathlib, sys, tempfile, mlflow
mlflow.set_tracking_uri(sys.argv[1])
client = mlflow.MlflowClient()
def files(version):
    if not version.source.startswith("mlflow-artifacts:"):
        return {}
    with tempfile.TemporaryDirectory() as out:
        mlflow.artifacts.download_artifacts(f"models:/{version.name}/{version.version}", dst_path=out)
        found = (path for path in pathlib.Path(out).rglob("*") if path.is_file())
        return {str(path.relative_to(out)): path.read_text() for path in found}
def inputs(version):
    return {one.dataset.name: one.dataset.digest
            for one in client.get_run(version.run_id).inputs.dataset_inputs}
found = client.search_model_versions(f"name LIKE '{sys.argv[2]}'", order_by=["version_number"])
print(json.dumps([{
  "aliases": list(one.aliases), "tags": one.tags, "source": one.source, "run": one.run_id,
  "files": files(one), "inputs": inputs(one),
} for one in (client.get_model_version(each.name, each.version) for each in found)]))`

export interface ModelVersionRead {
  aliases: string[]
  tags: Record<string, string>
  source: string
  run: string
  /** Contents by path, as downloaded. */
  files: Record<string, string>
  /** Digests by name, of the datasets that its run has read. */
  inputs: Record<string, string>
}

/** All versions of a registered model. In `name`, % stands for any characters. */
export const readModel = (server: Server, name: string): ModelVersionRead[] => ask(READ_MODEL, server, name)
