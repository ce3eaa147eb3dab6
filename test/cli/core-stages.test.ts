/** Which earlier run a stage of a resumed job continues. */
import { expect, it } from 'vitest'
import { chooseStage } from '../../lib/cli/attach/core-stages.ts'
import { namedOf } from '../../lib/rank/index.ts'

/** `name/config/arguments/script`. */
function labelOf(text: string): string {
  const [name, config = '', args = '', script = ''] = text.replace(/[!*+?]/g, '').split('/')
  return [namedOf({ name: name || null }), config, script + args, script].join(':')
}

// `!` marks a run that was interrupted, and `*` the one that saved the loaded checkpoint. The job was
// interrupted after the run with `+`. Runs with `?` have a score, and the others a loss.
it.each<[what: string, earlier: string[], stage: string, isFirst: boolean, run: number | null]>([
  ['skips a finished stage', ['a/1', 'b/2!'], 'b/2', true, 1],
  ['repeats a finished stage', ['a/1', 'b/2!'], 'a/1', true, 0],
  ['has a checkpoint in its config', ['a/1', 'b/2!'], 'b/3', true, 1],
  ['differs only in its config', ['/1', '/2!'], '/2/resume', true, 1],
  ['differs only in its command', ['//1', '//2!'], '//2', true, 1],
  ['differs only in its script', ['/1//a', '/2//b!'], '/3//b', true, 1],
  ['differs only in its checkpoint', ['', '*!'], '', true, 1],
  ['does not differ', ['', '!'], '', true, null],
  ['follows an interruption between two stages', ['a/1+'], 'b/2', true, null],
  ['is the only one, with a new name', ['a/1+'], 'b/1', true, 0],
  ['is new', ['a/1', 'b/2'], 'c/3', true, null],
  ['fine-tunes a finished checkpoint', ['a*', 'b'], 'c', true, null],
  ['is the next seed of a loop', ['train/1', 'test/1!'], 'train/2', true, null],
  ['… after another stage', ['train/1', 'test/1'], 'train/2', false, null],
  ['extends a complete job', ['train/1', 'test/1'], 'train/2', true, 0],
  ['is the next seed after one that crashed', ['a/1!', 'b/2'], 'c/3', true, null],
  ['has a new name in an interrupted training with a test', ['a/1!', 'b/2?'], 'c/3', true, 0],
  ['… and is not the first of its job', ['a/1!', 'b/2?'], 'c/3', false, null],
  ['… whose test was interrupted too', ['a/1!', 'b/2?!'], 'c/3', true, null],
  ['extends a training whose test has its name', ['a/1+', 'a/2?'], 'a/3', true, 0],
  ['repeats the test', ['a/1', 'a/2?'], 'a/2', true, 1],
  ['is another test', ['/1//a', '/2//b?'], '/3//b', true, null],
  ['follows a training and its test', ['a/1+', 'b/2?'], 'c/3', true, null],
])('a stage that %s', (_, earlier, stage, isFirst, run) => {
  const stages = earlier.map((text, at) => ({
    run: `${at}`,
    labels: ['of another rank', labelOf(text)],
    isFinished: !text.includes('!'),
    isOutlived: text.includes('+'),
    metrics: [text.includes('?') ? 'score' : 'loss'],
    hasSaved: text.includes('*'),
  }))
  const request = { label: labelOf(stage), isFirst, taken: [] }
  expect(chooseStage(stages, request)).toBe(run === null ? null : `${run}`)
  expect(chooseStage(stages, { ...request, taken: [`${run}`] })).toBeNull()
})
