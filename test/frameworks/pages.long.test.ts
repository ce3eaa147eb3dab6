/** The script and the commands of each framework's page, in every version that the page names. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { blocksOf } from '../pages.ts'
import { AGES } from './environment.ts'
import { ofEachAge, removeDeepSpeedBuffers, Scripts } from './kit.ts'
import { commandsIn, follow, prepare } from './pages-kit.ts'

const OLD_TRANSFORMERS = { ACCELERATE_TORCH_DEVICE: 'cpu', TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD: '1' }

/** The larger argument that each example resumes with, and the rows of its loss after that. */
const RESUMED: Record<string, [argument: number, rows: number]> = {
  pytorch: [120, 120],
  lightning: [3, 60],
  transformers: [60, 12],
  accelerate: [100, 100],
  deepspeed: [100, 100],
  ray: [100, 100],
}

async function expectResumed(place: Scripts, name: string, env: NodeJS.ProcessEnv = {}): Promise<void> {
  const page = `docs/guide/frameworks/${name}.md`
  const type = await follow(place, page, { ...env, RAY_TMPDIR: join(place.root, 'ray') })
  const jobs = commandsIn(page).filter(({ command }) => command.includes('--resume'))
  const [argument, rows] = RESUMED[name]!
  const resume = jobs[0]!.command.replace(/\d+$/, `${argument}`)
  // Another training runs in the same directory before the first one resumes.
  await type(resume.replace('=demo ', '=other '))
  await type(resume)
  expect(place.runs()).toHaveLength(2)
  const steps = (key: string) => place.rows(key, '--metric', '*loss').map(({ step }) => step)
  expect(steps('demo')).toHaveLength(rows)
  expect(steps('other')).toEqual(steps('demo'))
  const status = place.status('demo')
  expect(status).toMatchObject({ status: 'finished', ranks: 2, failed: [], findings: [] })
  expect(status.launches).toHaveLength(jobs.length + 1)
  expect(status.rewinds).toHaveLength(jobs.length)
}

for (const framework of ['lightning', 'transformers', 'accelerate', 'deepspeed', 'ray']) {
  ofEachAge(framework, (scripts, age) => {
    it('trains and resumes as its page says', async () => {
      onTestFinished(removeDeepSpeedBuffers)
      const isOld = framework === 'transformers' && age === 'oldest'
      await expectResumed(scripts(), framework, isOld ? OLD_TRANSFORMERS : {})
    })
  })
}

ofEachAge('transformers', (scripts, age) => {
  it('counts tokens as its page says', async () => {
    const [place, page] = [scripts(), 'docs/guide/frameworks/transformers.md']
    const env = { ...prepare(place, page), ...(age === 'oldest' && OLD_TRANSFORMERS) }
    const lines = blocksOf(page).find(({ text }) => text.includes('class CountingTrainer'))?.text
    const script = readFileSync(join(place.root, 'train.py'), 'utf8')
      .replace('trainer = Trainer(', `${lines}\ntrainer = CountingTrainer(`)
      .replace('RankzeroCallback(project="transformers")', 'RankzeroCallback()')
      .replace('logging_steps=5', 'gradient_accumulation_steps=2')
    writeFileSync(join(place.root, 'train.py'), script)
    const command = 'RANKZERO_KEY=demo rankzero run -- torchrun --standalone --nproc-per-node 2 train.py 6'
    const { code, stderr } = await place.run(['/bin/bash', '-c', command], env)
    expect(code, stderr).toBe(0)
    // Two ranks, two micro-batches, and 8 texts of 16 tokens.
    const totals = place.rows('demo', '--metric', 'tokens/total').map(({ step, value }) => [step, value])
    expect(totals).toEqual([1, 2, 3, 4, 5, 6].map((step) => [step, 512 * step]))
    expect(place.status().metrics.find(({ metric }) => metric === 'tokens/per_s')?.overall).toBeGreaterThan(0)
  })
})

ofEachAge(
  'torch',
  (scripts) => {
    it('trains and resumes as its page says', () => expectResumed(scripts(), 'pytorch'))
  },
  AGES.filter((age) => age === 'oldest'),
)

it('the newest PyTorch trains and resumes as its page says', async () => {
  const place = new Scripts()
  onTestFinished(() => place.dispose())
  await expectResumed(place, 'pytorch')
})

it('the script of the tutorial resumes only its own training', async () => {
  const place = new Scripts()
  onTestFinished(() => place.dispose())
  const env = prepare(place, 'docs/guide/tutorial.md')
  const starts: (string | undefined)[] = []
  for (const key of ['a', 'b', 'a']) {
    const command = `rankzero run --key ${key} --resume allow -- torchrun --standalone train.py`
    const { stdout } = await place.run(['/bin/bash', '-c', command], env)
    starts.push(/starting at step (\d+)/.exec(stdout)?.[1])
  }
  expect(starts).toEqual(['0', '0', '300'])
})
