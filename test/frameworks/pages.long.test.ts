/** The script and the commands of each framework's page, in every version that the page names. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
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
