/** Ways in which the names of a script's calls change from step to step. Each call has `loss`. */
import type { Random } from '../sim/random.ts'

const named = (count: number): string[] => Array.from({ length: count }, (_, at) => `acc/${at}`)

export const VARIETIES: Record<string, (random: Random, step: number) => string[]> = {
  classes: (random) => [...named(20).filter(() => random.chance(0.3)), 'loss'],
  shuffled: (random) =>
    ['loss', ...named(7)]
      .map((name) => ({ name, key: random.next() }))
      .sort((a, b) => a.key - b.key)
      .map(({ name }) => name),
  'one missing': (random) => ['loss', ...named(40).toSpliced(random.below(40), 1)],
  tasks: (random) => ['loss', 'lr', `task/${random.below(200)}`],
  'new name': (_, step) => ['loss', `sample/${step}`],
}
