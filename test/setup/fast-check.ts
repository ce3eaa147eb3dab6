/** What tests get for `fast-check` (vitest.config.ts): the library, with the seed of this run. */
import { configureGlobal } from 'fast-check'
import { newSeed } from './seed.ts'

configureGlobal({ seed: newSeed() })

export * from 'fast-check'
