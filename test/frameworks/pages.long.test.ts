/** The script and the commands of each framework's page, in every version that the page names. */
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { ofEachAge, removeDeepSpeedBuffers, Scripts } from './kit.ts'
import { follow } from './pages-kit.ts'

const OLD_TRANSFORMERS = { ACCELERATE_TORCH_DEVICE: 'cpu', TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD: '1' }

async function expectResumed(place: Scripts, page: string, env: NodeJS.ProcessEnv = {}): Promise<void> {
  await follow(place, `docs/guide/frameworks/${page}.md`, { ...env, RAY_TMPDIR: join(place.root, 'ray') })
  expect(place.runs()).toHaveLength(1)
  const status = place.status()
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
  ['oldest'],
)

it('the newest PyTorch trains and resumes as its page says', async () => {
  const place = new Scripts()
  onTestFinished(() => place.dispose())
  await expectResumed(place, 'pytorch')
})
