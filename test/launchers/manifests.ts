/**
 * Runs the containers of examples/kubernetes as pods made of namespaces: the manifest gives the command,
 * environment and mounts, and the test adds the variables that the operator would.
 */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { CLI, type Place, type Started } from '../scenario/harness.ts'
import type { Hosts } from '../setup/netns.ts'
import { EXAMPLES, PYTHON } from './kit.ts'

export interface Container {
  command?: string[]
  args?: string[]
  env: { name: string; value: string }[]
}

const TO_JSON = 'import json, sys, yaml; print(json.dumps(list(yaml.safe_load_all(open(sys.argv[1])))))'

/** The values of a field, at any depth of a manifest. */
export function fieldsOf<T>(manifest: string, field: string): T[] {
  const path = join(EXAMPLES, 'kubernetes', manifest)
  const found: T[] = []
  JSON.parse(execFileSync(PYTHON, ['-c', TO_JSON, path], { encoding: 'utf8' }), (key, value: unknown) => {
    if (key === field) found.push(value as T)
    return value
  })
  return found
}

/** The first container of a manifest, with a TrainJob's overrides applied to it. */
export function containerOf(manifest: string): Container {
  const containers = fieldsOf<Container[]>(manifest, 'containers').flat()
  const trainer = fieldsOf<Container>(manifest, 'trainer').at(-1) ?? { env: [] }
  return { ...containers[0]!, ...trainer, env: [...containers[0]!.env, ...trainer.env] }
}

/** The volume, the Secret and the image's `rankzero` command, as directories of a test. */
export class Cluster {
  private readonly place: Place
  private readonly net: Hosts

  constructor(place: Place, net: Hosts) {
    this.place = place
    this.net = net
    mkdirSync(join(place.root, 'secrets/rankzero'), { recursive: true })
    const secret = randomBytes(32).toString('base64')
    writeFileSync(join(place.root, 'secrets/rankzero/secret'), secret, { mode: 0o400 })
    mkdirSync(join(place.root, 'bin'))
    const command = `#!/bin/sh\nexec '${process.execPath}' '${CLI}' "$@"\n`
    writeFileSync(join(place.root, 'bin/rankzero'), command, { mode: 0o755 })
  }

  /** Starts the command as PID 1 of a pod: when it exits, the kernel kills the pod's other processes. */
  start(host: number, { command = [], args = [], env }: Container, operator: NodeJS.ProcessEnv): Started {
    const { root } = this.place
    const mounted = (text: string): string =>
      text.replaceAll('/data/', `${root}/`).replaceAll('/secrets/', `${root}/secrets/`)
    const expanded = (text: string): string =>
      env.reduce((done, { name, value }) => done.replaceAll(`$(${name})`, value), text)
    const home = join(root, `home-${host}`)
    mkdirSync(home, { recursive: true })
    const pod = ['unshare', '--pid', '--fork', '--mount-proc', '--kill-child', `--wd=${root}`]
    return this.net.start(host, [...pod, ...[...command, ...args].map(expanded).map(mounted)], {
      PATH: `${join(root, 'bin')}:${this.place.env['PATH']}`,
      HOME: home,
      OMP_NUM_THREADS: '1',
      RZ_TEST_TAG: root,
      ...Object.fromEntries(env.map(({ name, value }) => [name, mounted(value)])),
      ...operator,
    })
  }
}
