/** The recipes of the guide to stopping, each on two ranks of the real framework. */
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { ofEachAge, onEach, Scripts, upTo } from '../frameworks/kit.ts'
import { RANKZERO } from '../packages/wheel.ts'
import { blocksOf } from '../pages.ts'

const GUIDE = 'docs/guide/stopping.md'
const KEYED = ['--key=k', '--resume=allow']

/** `request()` returns once the request has arrived, so the step of the stop is known. */
const HELPERS = `import os, pathlib, subprocess, rankzero
def request(step):
    if rankzero.run.rank == 1 and str(step) == os.environ.get("STOP_AT"):
        subprocess.run(["${RANKZERO}", "stop", "latest"], check=True)
def report(rank, *values):
    pathlib.Path(f"result-{rank}").write_text(" ".join(map(str, values)))
`

function blockOf(page: string, start: string): string {
  const block = blocksOf(page).find(({ text }) => text.startsWith(start))
  assert(block, `${page} has no block that starts with ${start}`)
  // These tests also train without a key.
  return block.text.replace('"checkpoints/" + os.environ["RANKZERO_KEY"]', '"checkpoints"')
}

const write = ({ folder }: Scripts, code: string) => writeFileSync(join(folder, 'train.py'), HELPERS + code)

/** Runs a job, and returns what both ranks have reported. */
async function train(place: Scripts, flags: string[], command: string[], env = {}): Promise<string> {
  await place.supervised(flags, command, env)
  const resultOf = (rank: number) => readFileSync(join(place.folder, `result-${rank}`), 'utf8')
  expect(resultOf(1)).toBe(resultOf(0))
  return resultOf(0)
}

ofEachAge('transformers', (scripts, age) => {
  it('stops the Trainer, which resumes to the weights of an uninterrupted training', async () => {
    const place = scripts()
    const guide = blockOf('docs/guide/frameworks/transformers.md', '# train.py')
    write(
      place,
      `import hashlib, transformers
class Request(transformers.TrainerCallback):
    def on_step_begin(self, args, state, control, **_): request(state.global_step + 1)
${guide.replace(/RankzeroCallback\(.*\)/, `Request(), ${blockOf(GUIDE, 'RankzeroCallback')}`)}
weights = torch.nn.utils.parameters_to_vector(model.parameters()).detach().numpy()
report(arguments.process_index, trainer.state.global_step, hashlib.sha256(weights).hexdigest())`,
    )
    const command = place.torchrun(2, 'train.py', '15')
    const env =
      age === 'oldest' ? { TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD: '1', ACCELERATE_TORCH_DEVICE: 'cpu' } : {}
    const uninterrupted = await train(place, [], command, env)
    rmSync(join(place.folder, 'checkpoints'), { recursive: true, force: true })

    expect(await train(place, KEYED, command, { ...env, STOP_AT: '7' })).toMatch(/^7 /)
    expect(place.status()).toMatchObject({ status: 'killed', requestedStop: { step: 7 } })
    const saved = readFileSync(join(place.folder, 'checkpoints/checkpoint-7/trainer_state.json'), 'utf8')
    expect(JSON.parse(saved)).toMatchObject({ global_step: 7 })

    // A request during the last step leaves nothing to stop.
    expect(await train(place, KEYED, command, { ...env, STOP_AT: '15' })).toBe(uninterrupted)
    expect(place.status().status).toBe('finished')
    expect(place.stepsOf('time/step')).toEqual(onEach(2, upTo(15, 1, 1)))
  })
})

ofEachAge('lightning', (scripts, age) => {
  it('stops Lightning within an epoch, and resumes with the next step', async () => {
    const place = scripts()
    const guide = blockOf('docs/guide/frameworks/lightning.md', '# train.py')
    write(
      place,
      `${blockOf(GUIDE, '# save_and_stop.py')}
steps = []
class Request(L.Callback):
    def on_train_batch_start(self, trainer, *_): steps.append(trainer.global_step), request(steps[-1])
${guide.replace('callbacks=[', '$&Request(), SaveAndStop(), ').replace('{folder}/last', 'stopped')}
report(trainer.global_rank, steps[0], steps[-1])`,
    )
    const command = place.torchrun(2, 'train.py', '2')
    expect(await train(place, KEYED, command, { STOP_AT: '7' })).toBe('0 7')
    expect(place.status().status).toBe('killed')
    // Lightning 2.1 does not count the batch after which it has saved.
    expect(await train(place, KEYED, command)).toBe(age === 'oldest' ? '8 40' : '8 39')
    expect(place.status().status).toBe('finished')
    const resumed = upTo(40).slice(age === 'oldest' ? 7 : 8)
    expect(place.stepsOf('train/loss')).toEqual(onEach(2, [...upTo(8), ...resumed]))
  })
})

it.for([
  ['Horovod', 'horovodrun --gloo -np 2', 'import horovod.torch as hvd; hvd.init(); rank = hvd.rank()'],
  [
    'mpi4py',
    'mpirun.openmpi --allow-run-as-root --oversubscribe -n 2',
    'from mpi4py import MPI; comm = MPI.COMM_WORLD; rank = comm.rank',
  ],
] as const)('stops two ranks of %s, of which one has the request', async ([name, launcher, setup]) => {
  const place = new Scripts()
  onTestFinished(() => place.dispose())
  const rows = readFileSync(join(import.meta.dirname, '../..', GUIDE), 'utf8').split('\n')
  const call = rows.find((row) => row.startsWith(`| ${name} |`))?.split('`')[1]
  write(
    place,
    `${setup}
run = rankzero.init(mode="disabled" if rank == 0 else None)
for step in range(20):
    run.log({"loss": 1}, step)
    request(step)
    if ${call}: break
report(rank, step)`,
  )
  expect(await train(place, [], [...launcher.split(' '), 'python', 'train.py'], { STOP_AT: '7' })).toBe('7')
  expect(place.status()).toMatchObject({ status: 'killed', requestedStop: { step: 7 } })
})
