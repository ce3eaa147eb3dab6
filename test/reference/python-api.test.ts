/** `npx vitest run test/reference/python-api -u` regenerates the page. */
import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { python, PYTHON } from '../python/kit.ts'

it('python-api.md matches the docstrings, and covers every export', async () => {
  const generator = join(import.meta.dirname, 'python_api.py')
  const page = execFileSync(PYTHON, ['-X', 'utf8', generator], { encoding: 'utf8' })
  await expect(page).toMatchFileSnapshot(join(import.meta.dirname, '../../docs/reference/python-api.md'))
  for (const name of python('import rankzero; print(*rankzero.__all__)').trim().split(' ')) {
    expect(page).toMatch(new RegExp(`^### \`(rankzero\\.)?${name}\`$`, 'm'))
  }
})
