/**
 * Runs a build of rankzero with a temporary directory as its private /srv. It needs root.
 *
 * Journals and saved views refer to their runs directory by its absolute path, so a fixture must be opened
 * where it was written. Each command also has its own PID namespace, so no daemon outlives it.
 */
import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { begin, type Started } from '../scenario/harness.ts'

export const BUCKET = 'lab'

const SYSTEM_FILES = {
  passwd: 'trainer:x:0:0::/srv/home:/bin/sh\n',
  hosts: '127.0.0.1 localhost node0\n',
  boot_id: '00000000-0000-4000-8000-000000000000\n',
  node: '',
}

/** The shell stays as PID 1, to reap orphans. */
const ENTER = `
set -e
mount --rbind "$1" system/rankzero
mount --bind "$2" system/node
mount --bind system/passwd /etc/passwd
mount --bind system/hosts /etc/hosts
mount --bind system/boot_id /proc/sys/kernel/random/boot_id
mount --rbind . /srv
mount -t tmpfs tmpfs /dev/shm
mount -t tmpfs tmpfs /tmp
hostname node0
[ "$3" != --net ] || ip link set lo up
cd /srv
unset OLDPWD
shift 3
/srv/system/node /srv/system/rankzero/dist/cli/main.js "$@"
exit`

const ENV = {
  PATH: '/srv/system:/usr/sbin:/usr/bin:/sbin:/bin',
  HOME: '/srv/home',
  TZ: 'UTC',
  RANKZERO_DIR: '/srv/runs',
  RANKZERO_SHM_DIR: '/srv/shm',
  RANKZERO_PROJECT: 'released',
  RANKZERO_PROVENANCE: '0',
  RANKZERO_SYSTEM_METRICS: '0',
  AWS_EC2_METADATA_DISABLED: 'true',
}

export type Env = Record<string, string>

/** Relative to `dir`. */
export const filesIn = (dir: string): string[] =>
  readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(dir, join(entry.parentPath, entry.name)))

/** The arguments that run a task of train.py. */
export const job = (flags: string, task: string): string => `run ${flags} -- python3 train.py ${task}`

export class Sandbox {
  readonly root = mkdtempSync(join(tmpdir(), 'rz-released-'))
  readonly #build: string
  readonly #started: Started[] = []

  /** @param build A checkout with `dist/`. */
  constructor(build: string) {
    this.#build = build
    for (const dir of ['system/rankzero', 'home']) mkdirSync(this.path(dir), { recursive: true })
    for (const [name, text] of Object.entries(SYSTEM_FILES)) writeFileSync(this.path('system', name), text)
  }

  path(...names: string[]): string {
    return join(this.root, ...names)
  }

  /** The variables of a machine that shares only the bucket with others. */
  machine(name: string, server: Env): Env {
    mkdirSync(this.path('machines', name), { recursive: true })
    const HOME = `/srv/machines/${name}`
    return { ...server, HOME, RANKZERO_SHM_DIR: `${HOME}/shm`, RANKZERO_DIR: `s3://${BUCKET}/runs` }
  }

  /** @param command The arguments of `rankzero`, separated by spaces. */
  start(command: string, env: Env = {}): Started {
    // The port that an interrupted run has stored may be in use on this machine.
    const hasServer = 'AWS_ENDPOINT_URL_S3' in env || 'WANDB_BASE_URL' in env
    const network = command.startsWith('ui ') || hasServer ? [] : ['--net']
    const unshare = ['unshare', ...network, '--uts', '--pid', '--kill-child', '--mount-proc']
    const shell = ['sh', '-c', ENTER, 'sh', this.#build, process.execPath, network.join()]
    const started = begin([...unshare, ...shell, ...command.split(' ')], {
      cwd: this.root,
      env: { ...ENV, ...env },
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    this.#started.push(started)
    return started
  }

  /** The output of a command that must succeed. */
  async run(command: string, env?: Env): Promise<string> {
    const { code, stdout, stderr } = await this.start(command, env).ended
    assert.equal(code, 0, `rankzero ${command} exited with ${code}:\n${stdout}${stderr}`)
    return stdout
  }

  async json<Line>(command: string, env?: Env): Promise<Line[]> {
    const lines = (await this.run(command, env)).split('\n').filter(Boolean)
    return lines.map((line) => JSON.parse(line) as Line)
  }

  /** Kills every running command with all of its processes. */
  async kill(): Promise<void> {
    for (const { child, ended } of this.#started.splice(0)) {
      child.kill('SIGKILL')
      await ended
    }
  }

  async dispose(): Promise<void> {
    await this.kill()
    rmSync(this.root, { recursive: true, maxRetries: 5 })
  }
}
