/** The script and the commands of each framework's page, in every version that the page names. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { AGES } from './environment.ts'
import { ofEachAge, removeDeepSpeedBuffers, Scripts } from './kit.ts'
import { follow, prepare } from './pages-kit.ts'

const OLD_TRANSFORMERS = { ACCELERATE_TORCH_DEVICE: 'cpu', TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD: '1' }

async function expectResumed(place: Scripts, page: string, env: NodeJS.ProcessEnv = {}): Promise<void> {
  const own = { ...env, RAY_TMPDIR: join(place.root, 'ray') }
  // Another training runs in the same directory before the first one resumes.
  await follow(place, `docs/guide/frameworks/${page}.md`, own, (type, resume) =>
    type(resume.replace('=demo ', '=other ')),
  )
  expect(place.runs()).toHaveLength(2)
  const steps = (key: string) => place.rows(key, '--metric', '*loss').map(({ step }) => step)
  expect(steps('demo')).not.toEqual([])
  expect(steps('other')).toEqual(steps('demo'))
  const status = place.status('demo')
  expect(status).toMatchObject({ status: 'finished', ranks: 2, failed: [], findings: [] })
  expect(status.launches).toHaveLength(2)
  expect(status.rewinds).toHaveLength(1)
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
