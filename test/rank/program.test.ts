/** What counts as a resume option, in both clients. */
import { expect, it } from 'vitest'
import { describeProgram } from '../../lib/rank/index.ts'
import { python } from '../python/kit.ts'

const COMMAND = 'train.py big.yaml --lr 1'
const CONFIG = { lr: 1, trainer: { steps: 2 } }

type Effect = 'resumes' | 'is unset' | 'differs'
const CASES: [command: string, config: object, Effect][] = [
  [`${COMMAND} --resume`, {}, 'resumes'],
  [`${COMMAND} --resume epoch=1.ckpt`, {}, 'resumes'],
  [`${COMMAND} --resume-from-checkpoint=a --auto_resume`, {}, 'resumes'],
  [`${COMMAND} --ckptPath a`, {}, 'resumes'],
  [`${COMMAND} +ckpt_path=a`, {}, 'resumes'],
  [`${COMMAND} --trainer.ckpt_path a`, {}, 'resumes'],
  ['train.py --resume big.yaml --lr 1', {}, 'resumes'],
  ['train.py big.yaml --autoresume --lr 1', {}, 'resumes'],
  [COMMAND, { trainer: { steps: 2, resumeFrom: 'a' } }, 'resumes'],
  [COMMAND, { resume: { path: 'a' } }, 'resumes'],
  [COMMAND, { resume: { path: null, strict: false } }, 'is unset'],
  [`${COMMAND} --resume False`, { resume: false }, 'is unset'],
  [`${COMMAND} ckpt_path=null`, { ckpt_path: null }, 'is unset'],
  [`${COMMAND} --no-resume`, {}, 'differs'],
  [`${COMMAND} --resumes-dir a`, {}, 'differs'],
  [`${COMMAND} resume`, {}, 'differs'],
  [`${COMMAND} --out=resume`, {}, 'differs'],
  [`${COMMAND} --resume a --seed 2`, {}, 'differs'],
  [COMMAND, { teacher_ckpt_path: 'a' }, 'differs'],
]

it.each(CASES)('%s with %j %s', (command, config, effect) => {
  const first = describeProgram(COMMAND.split(' '), CONFIG)
  const next = describeProgram(command.split(' '), { ...CONFIG, ...config })
  const isSame = next.config === first.config && next.commands.includes(first.commands[0]!)
  expect(!isSame ? 'differs' : next.hasResumeOption ? 'resumes' : 'is unset').toBe(effect)
  expect(next.script).toBe(first.script)
})

it('takes inline code for the script', () => {
  const [a, again, b] = ['-c a 1', '-c a 2', '-c b 1'].map(
    (one) => describeProgram(one.split(' '), {}).script,
  )
  expect([again === a, b === a]).toEqual([true, false])
})

it('the Python client gives the same answers', () => {
  const inputs = [...CASES, ['-c a 1', {}] as const].map(
    ([text, config]) => [text.split(' '), config] as const,
  )
  const code = `
import json, sys
from rankzero._rank.program import describe_program
print(json.dumps([describe_program(*one) for one in json.load(sys.stdin)]))`
  expect(JSON.parse(python(code, JSON.stringify(inputs)))).toEqual(
    inputs.map((one) => describeProgram(...one)),
  )
})
