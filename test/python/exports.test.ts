import { expect, test } from 'vitest'
import { python } from './kit.ts'

test('no submodule can replace a function of the package', () => {
  expect(python(`
import pkgutil, rankzero
print([module.name for module in pkgutil.iter_modules(rankzero.__path__) if module.name in rankzero.__all__])
first = rankzero.artifacts()
from rankzero.artifacts import Artifacts
print(type(first) is type(rankzero.artifacts()) is Artifacts)`).trim()).toBe('[]\nTrue')
})
