/** What a rewind keeps, as a table of histories. */
import { expect, it } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import { State } from '../../lib/state/index.ts'
import { EAGER, NEVER } from '../state/archive-kit.ts'
import { deliver, finalRows, launchOf, newDesk, type Trainer } from '../state/resume-desk.ts'

/**
 * Launches are separated by `|`, and their calls by commas, in order of time. A call starts with its ranks:
 * `01 loss 0-3` logs four steps on two ranks, and `1 save a 4` takes state `a` after four optimizer steps.
 * `load` applies at once, `value` once the metrics show training, and `update` at the optimizer's `step`.
 * `keep` is a `save` whose process reports that step.
 * The result has one digit per step: the launch that the row is from.
 */
function rowsAfter(history: string, archives: typeof EAGER): Record<string, string> {
  const [desk, states] = [newDesk(), new Map<string, string>()]
  desk.state = new State({ ...archives, amends: true })
  for (const [launch, line] of history.split(' | ').entries()) {
    const calls = line.split(', ').map((call) => call.split(' ') as [string, string, string, string?])
    const size = new Set(calls.flatMap(([ranks]) => [...ranks])).size
    const trainers = launchOf(size, (desk.now += 60_000))
    const nextSteps = new Map<Trainer, number>()
    for (const [ranks, name, word, updates] of calls) {
      desk.now += 100
      for (const trainer of trainers.filter((_, rank) => ranks.includes(`${rank}`))) {
        trainer.time = desk.now
        const [from, to = from] = word.split('-').map(Number) as [number, number?]
        if (name === 'save' || name === 'keep') {
          const next = nextSteps.get(trainer) ?? null
          states.set(word, trainer.save(next, [], updates ? Number(updates) : undefined))
          if (name === 'keep')
            Object.assign((trainer.records.at(-1) as { body: object }).body, { awaits: 'update' })
        } else if (name === 'load') trainer.load(states.get(word)!)
        else if (name === 'value' || name === 'update') trainer.load(states.get(word)!, name)
        else if (name === 'lineage')
          trainer.say(
            Kind.resume,
            { state: states.get(word), awaits: 'update', followsLineage: true },
            ++trainer.time,
          )
        else if (name === 'step') trainer.say(Kind.facts, { isTraining: true }, ++trainer.time)
        else if (name === 'resume') trainer.resume(from)
        else {
          trainer.train(from, to, () => ({ [name]: launch + 1 }))
          nextSteps.set(trainer, Math.max(to + 1, nextSteps.get(trainer) ?? 0))
        }
      }
    }
    desk.now += 100
    deliver(desk, trainers)
  }
  const rows: Record<string, string> = {}
  for (const [metric, step, value] of finalRows(desk))
    rows[metric] = (rows[metric] ?? '').padEnd(step, '.') + value
  return rows
}

const TWO_STATES = '0 loss 0-1, 0 save a, 0 loss 2-3, 0 save b, 0 loss 4-5'
const EPOCHS = '0 loss 0-3, 0 val 0, 0 loss 4-7, 0 val 1, 0 loss 8-11, 0 val 2'

it.each([
  ['no rewind', `${TWO_STATES} | 0 loss 2`, { loss: '112111' }],
  ['the last state', `${TWO_STATES} | 0 load b`, { loss: '1111' }],
  ['an earlier state', `${TWO_STATES} | 0 load a, 0 loss 2`, { loss: '112' }],
  ['a state before any value', '0 save a, 0 loss 0-3 | 0 load a, 0 loss 0', { loss: '2' }],
  ['the later of two loads', `${TWO_STATES} | 0 load b, 0 load a`, { loss: '11' }],
  ['ranks that load different states', `${TWO_STATES} | 0 load b, 1 load a`, { loss: '1111' }],
  ['a state of the same launch', `${TWO_STATES}, 0 load a, 0 loss 2`, { loss: '111' }],
  ['the same state twice', `${TWO_STATES} | 0 load a, 0 loss 2-6 | 0 load a, 0 loss 2`, { loss: '113' }],
  [
    'a state that a rewind had discarded',
    `${TWO_STATES} | 0 load a, 0 loss 2-6 | 0 load b`,
    { loss: '1111' },
  ],
  [
    'a state after a rewind',
    `${TWO_STATES} | 0 load a, 0 loss 2, 0 save c, 0 loss 3 | 0 load c`,
    { loss: '112' },
  ],
  ['a metric that began after the state', `${TWO_STATES}, 0 val 0 | 0 load b`, { loss: '1111' }],
  ['a rank that was ahead', '1 loss 0-5, 0 loss 0-2, 0 save a, 0 loss 3-5 | 0 load a', { loss: '111' }],
  ['… of a saver that logs no more', '1 loss 0-5, 0 loss 0-2, 0 save a | 0 load a', { loss: '111' }],
  [
    '… also in epochs, but not in a metric of its own',
    '1 loss 0-11, 1 val 0-2, 1 own 0-5, 0 loss 0-7, 0 val 0, 0 save a | 0 load a',
    { loss: '11111111', val: '1', own: '111111' },
  ],
  [
    '… but not in the episodes that ended before the step of the state',
    '01 loss 0-7, 01 reward 2, 1 reward 6, 1 loss 8-9, 1 reward 9, 0 save a | 0 load a',
    { loss: '11111111', reward: '..1...1' },
  ],
  [
    '… nor in its count of episodes, if it is not ahead',
    '01 loss 0-7, 1 reward 0-2, 0 reward 0, 0 save a | 0 load a',
    { loss: '11111111', reward: '111' },
  ],
  ['… whose own state is loaded too', '1 loss 0-5, 0 loss 0-2, 01 save a | 1 load a', { loss: '111111' }],
  [
    'an evaluation of one of two equally frequent metrics',
    '0 val 0-1, 0 loss 0-1, 0 save a, 0 val 2-3, 0 loss 2-3 | 0 value a, 0 val 4',
    { val: '11112', loss: '1111' },
  ],
  [
    '… and training that logs both',
    '0 val 0-1, 0 loss 0-1, 0 save a, 0 val 2-3, 0 loss 2-3 | 0 value a, 0 val 2, 0 loss 2, 0 val 3',
    { val: '1122', loss: '112' },
  ],
  ['a load without training', `${TWO_STATES} | 0 value a`, { loss: '111111' }],
  ['… and an evaluation', `${TWO_STATES}, 0 value a, 0 test 0-9`, { loss: '111111', test: '1111111111' }],
  ['… in the next launch', `${TWO_STATES} | 01 value a, 01 test 0-9`, { loss: '111111', test: '2222222222' }],
  ['… of a rarer metric', `${TWO_STATES}, 0 val 5 | 0 value a, 0 val 1`, { loss: '111111', val: '.2...1' }],
  [
    '… that more ranks log',
    '0 loss 0-1, 0 save a, 0 loss 2-3, 012 val 2-3 | 0 value a, 0 val 1',
    { loss: '1111', val: '.211' },
  ],
  ['… while a slow rank still trains', '0 loss 0-1, 0 save a, 0 value a, 1 loss 0-3', { loss: '1111' }],
  ['one value of the training', `${TWO_STATES} | 0 value a, 0 loss 2`, { loss: '112111' }],
  ['two values', `${TWO_STATES} | 0 value a, 0 val 1, 0 loss 2-3`, { loss: '1122', val: '.2' }],
  ['… on a rank that loads nothing', `${TWO_STATES} | 0 value a, 1 loss 2-3`, { loss: '1122' }],
  ['… which arrives first', `${TWO_STATES} | 1 value a, 0 loss 2-3`, { loss: '1122' }],
  ['… in a process with an optimizer', `${TWO_STATES} | 0 update a, 0 loss 2-3`, { loss: '112211' }],
  ['an optimizer step', `${TWO_STATES} | 0 update a, 0 loss 2, 0 step -`, { loss: '112' }],
  ['… of an optimizer that is created later', `${TWO_STATES} | 0 value a, 0 step -`, { loss: '11' }],
  ['… before the load', `${TWO_STATES}, 0 step -, 0 update a`, { loss: '111111' }],
  [
    'an evaluation of one state, and training from another',
    `${TWO_STATES} | 0 update a, 0 test 0, 0 update b, 0 step -`,
    { loss: '1111', test: '2' },
  ],
  ['… that precedes it', `${TWO_STATES} | 0 update b, 0 test 0, 0 update a, 0 step -`, { loss: '11' }],
  [
    'a validation after the save',
    '0 loss 0-3, 0 save a, 0 val 3, 0 loss 4-7, 0 val 7 | 0 value a, 0 loss 4-5',
    { loss: '111122', val: '...1' },
  ],
  [
    '… that is logged per batch',
    '0 loss 0-3, 0 keep a, 0 val 0-5, 0 step -, 0 loss 4-7, 0 val 6-7 | 0 update a, 0 step -',
    { loss: '1111', val: '111111' },
  ],
  [
    'the values of an epoch after its save',
    '0 loss 0, 0 save a, 0 loss 1, 0 save b, 0 loss 2-5 | 0 value a, 0 loss 2-3',
    { loss: '1122' },
  ],
  [
    'updates that no hook sees, as in a CUDA graph',
    '0 loss 0-3, 0 keep a, 0 val 3, 0 loss 4-7 | 0 update a, 0 step -',
    { loss: '1111', val: '...1' },
  ],
  [
    'a state that is taken after a load, without training',
    `${TWO_STATES} | 0 lineage a, 0 val 1, 0 save c | 0 lineage c, 0 step -`,
    { loss: '11', val: '.2' },
  ],
  ['steps that are trained again without a state', `${TWO_STATES} | 0 loss 2-3`, { loss: '1122' }],
  [
    '… from the start',
    `${EPOCHS} | 0 loss 0-3, 0 val 0, 0 loss 4-7, 0 val 1`,
    { loss: '22222222', val: '22' },
  ],
  ['… in one metric', `${EPOCHS} | 0 loss 4-5`, { loss: '111122', val: '111' }],
  ['… by a rank that loads no state', `${TWO_STATES} | 1 update a, 0 loss 2-3`, { loss: '112211' }],
  ['… but not all of them', `${TWO_STATES} | 0 loss 1, 0 loss 3`, { loss: '121211' }],
  ['… within a launch', `${TWO_STATES}, 0 loss 2-3`, { loss: '111111' }],
  ['scores that are logged again', `${EPOCHS} | 0 val 0-1`, { loss: '111111111111', val: '221' }],
  [
    '… after an evaluation job',
    '0 loss 0-7 | 0 test 1, 0 test 3, 0 test 5, 0 test 7 | 0 test 1, 0 test 3',
    { loss: '11111111', test: '.3.3.2.2' },
  ],
  ['steps that start again in each epoch', '0 loss 0-5, 0 loss 0-5 | 0 loss 0-2', { loss: '222111' }],
  [
    'the scores of a job that loads no state',
    '0 loss 0-3, 0 save a, 0 loss 4-7 | 0 test 1, 0 test 3, 0 test 7 | 0 load a',
    { loss: '1111', test: '.2.2' },
  ],
  [
    'a resume, and an evaluation at its end',
    `${TWO_STATES} | 01 value b, 01 loss 4-6, 01 value a, 01 test 0`,
    { loss: '1111222', test: '2' },
  ],
  ['a rank that was behind', '0 loss 0-2, 0 save a, 1 loss 0-5 | 0 load a', { loss: '111' }],
  ['a saver that never logs', '0 loss 0-2, 1 save a, 0 loss 3-5 | 0 load a', { loss: '111' }],
  [
    'validation before the last rank saves',
    '01 loss 0-3, 1 save a, 0 val 0, 0 save b, 01 loss 4-7, 0 val 1, 0 save c | 01 load a',
    { loss: '1111', val: '1' },
  ],
  [
    'a saver that logs on before the last rank saves, with equal optimizer steps',
    '01 loss 0-3, 1 save a 4, 1 loss 4, 0 val 0, 0 save b 4, 0 loss 4 | 01 load a',
    { loss: '1111', val: '1' },
  ],
  [
    'the same without optimizer steps',
    '01 loss 0-3, 1 save a, 1 loss 4, 0 val 0, 0 save b, 0 loss 4 | 01 load a',
    { loss: '1111' },
  ],
  [
    'a saver that never logs, and saves again',
    '1 save a, 0 loss 0-1, 0 save b, 1 save c, 0 loss 2-3, 0 save d | 0 load a',
    { loss: '11' },
  ],
  [
    'two kills with a synchronous save, in which the other ranks wait for validation',
    '012 loss 0-3, 12 save a 4, 0 val 0, 0 save b 4, 012 loss 4-7, 0 val 1 | ' +
      '01 load a, 01 loss 4-7, 1 save c 8, 0 val 1, 0 save d 8, 01 loss 8-10 | 01 load c, 01 loss 8',
    { loss: '111122223', val: '12' },
  ],
  ['a step', `${TWO_STATES} | 0 resume 3`, { loss: '1111' }],
  ['a step that is logged again', `${TWO_STATES} | 0 resume 3, 0 loss 3`, { loss: '1112' }],
  ['a step past the end', `${TWO_STATES} | 0 resume 7, 0 loss 7`, { loss: '111111.2' }],
  ['step 0', `${EPOCHS} | 0 resume 0`, { loss: '1', val: '1' }],
  ['a step within an epoch', `${EPOCHS} | 0 resume 6`, { loss: '1111111', val: '1' }],
  ['the last step of an epoch', `${EPOCHS} | 0 resume 7`, { loss: '11111111', val: '11' }],
  ['a step that is an epoch', `${EPOCHS} | 0 resume 1`, { loss: '11111111', val: '11' }],
  [
    'a step of the launch before the last',
    `${EPOCHS} | 0 loss 12-15, 0 val 3 | 0 resume 6`,
    { loss: '1111111', val: '1' },
  ],
  [
    'a step, with validation on a rank of its own',
    '0 loss 0-3, 1 val 0, 0 loss 4-7, 1 val 1, 0 loss 8-11, 1 val 2 | 0 resume 6',
    { loss: '1111111', val: '111' },
  ],
  [
    'a step that a faster metric passed only later',
    '0 loss 0-5, 1 acc 0-20 | 0 resume 3',
    { loss: '1111', acc: '1111' },
  ],
  [
    'a step that only one metric of its axis passed in the first launch',
    '0 loss 0-3, 0 acc 3, 0 val 0, 0 loss 4-7, 0 val 1 | 0 loss 8-11, 0 acc 11, 0 val 2 | ' +
      '0 loss 12, 0 acc 12 | 0 resume 6',
    { loss: '1111111', acc: '...1', val: '1' },
  ],
])('%s', (_, history, expected) => {
  expect(rowsAfter(history, NEVER)).toEqual(expected)
  if (history.split(' | ').length > 2) expect(rowsAfter(history, EAGER), 'with archives').toEqual(expected)
})
