/** A DDP job that a real Slurm requeues twice, on 4, 2 and 3 ranks, while evaluation jobs log to its run. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { alone, launcherPlace, PYTHON } from '../launchers/kit.ts'
import { slurm, type Slurm } from '../launchers/slurm.ts'
import { CLI, until, type Place } from '../scenario/harness.ts'
import { expectRows, witnessed } from './witness.ts'

const RANKS = [4, 2, 3]
const WAIT_MS = 180_000
const RUN = `${process.execPath} ${CLI} run --key ddp --resume allow`
const SCRIPT = `${PYTHON} ${join(import.meta.dirname, 'ddp.py')}`
const SRUN = 'srun --nodes=2 --ntasks=${ranks[${SLURM_RESTART_COUNT:-0}]}'

let cluster: Slurm
let place: Place
beforeEach(async () => {
  cluster = await slurm()
  place = launcherPlace({ ...cluster.env, ...alone, GLOO_SOCKET_IFNAME: 'lo' })
})
afterEach(async () => {
  await cluster?.dispose()
  place?.dispose()
})

function submit(name: string, command: string, ...flags: string[]): string {
  const variables = Object.entries({ ...place.env, T_WITNESS: place.root })
    .filter(([variable]) => /^(RANKZERO_|T_|RZ_|HOME$|PYTHONPATH$|GLOO_|OMP_)/.test(variable))
    .map(([variable, value]) => `export ${variable}='${value}'`)
  const script = join(place.root, `${name}.sh`)
  writeFileSync(script, ['#!/bin/bash', ...variables, `ranks=(${RANKS.join(' ')})`, command, ''].join('\n'))
  const output = [`--output=${place.root}/output`, '--open-mode=append', `--chdir=${place.root}`]
  return cluster.ask('sbatch', '--parsable', ...output, ...flags, script)
}

const output = (): string => readFileSync(join(place.root, 'output'), 'utf8')
const stateOf = (job: string): string =>
  cluster.ask('squeue', '--noheader', '--states=all', '--format=%T', `--jobs=${job}`)
const hasEnded = (job: string): boolean => ['COMPLETED', 'FAILED'].includes(stateOf(job))

async function completed(job: string): Promise<void> {
  await until(`the end of job ${job}`, WAIT_MS, () => hasEnded(job))
  expect(stateOf(job), output()).toBe('COMPLETED')
}

async function requeue(job: string): Promise<void> {
  cluster.ask('scontrol', 'requeue', job)
  await until('the requeued job', WAIT_MS, () => stateOf(job) === 'PENDING')
  cluster.release(job)
}

it.each([
  ['rankzero run -- srun', `${RUN} -- ${SRUN} ${SCRIPT}`],
  ['srun rankzero run', `${SRUN} ${RUN} -- ${SCRIPT}`],
  ['srun alone', `RANKZERO_KEY=ddp RANKZERO_RESUME=allow ${SRUN} ${SCRIPT}`],
])('%s gives one run with the rows of the surviving launches', async (_, command) => {
  const job = submit('train', command, '--requeue', '--nodes=2', '--ntasks=4')
  for (const launch of [0, 1]) {
    const stopped = (): boolean => existsSync(join(place.root, `stopped-${launch}`))
    await until(`the steps of launch ${launch}`, WAIT_MS, () => stopped() || hasEnded(job))
    expect(stopped(), output()).toBe(true)
    await completed(submit('evaluate', `${RUN} --role eval -- ${SCRIPT} --evaluate`))
    expect(place.status(), output()).toMatchObject({ state: 'live', ranks: RANKS[0] })
    await requeue(job)
  }
  await completed(job)
  await until('the end of the run', WAIT_MS, () => place.picture()?.state === 'ended')

  expect(place.runs(), output()).toHaveLength(1)
  expect(place.status('ddp')).toMatchObject({ status: 'finished', ranks: Math.max(...RANKS) })
  const points = witnessed(place)
  const trained = points.filter(({ role }) => role === 'default')
  const firstStep = (launch: number): number =>
    Math.min(...trained.filter((point) => point.launch === launch).map(({ step }) => step))
  const surviving = points.filter(({ role, launch, step }) => role === 'eval' || step < firstStep(launch + 1))
  // 10 steps of each launch survive, and two evaluations.
  expect(surviving).toHaveLength(10 * (4 + 2 + 3) + 2)
  expectRows(place, surviving)
  const stored = place.points('ddp', '--metric', 'loss')
  expect(stored).toHaveLength(points.length)
  expect(stored.filter(({ superseded }) => !superseded)).toHaveLength(surviving.length)
})
