/** What tests get for `fast-check` (vitest.config.ts): the library, with the seed of this run. */
import fc from 'fast-check'
import { newSeed } from './seed.ts'

fc.configureGlobal({ seed: newSeed() })

export default fc
