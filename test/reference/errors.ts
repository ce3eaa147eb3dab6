import { ERRORS, EXIT } from '../../lib/base/errors.ts'

const MEANING: Record<keyof typeof EXIT, string> = {
  ok: 'success; for `run`, COMMAND exited with status 0',
  unbalanced: '`audit` found a mismatch, `drill` found lost or duplicate data, or rankzero itself failed',
  usage: 'an option, argument or variable is invalid; nothing was started',
  noSuchRun: 'the run or artifact does not exist, or you do not have permission to read it',
  pending: '`sync` could not deliver all pending data',
  collision: 'another run holds the run key or a lock; COMMAND was not started',
  notExecutable: '`run`: COMMAND cannot be executed',
  notFound: '`run`: COMMAND was not found',
}

export function errorsPage(): string {
  const exits = Object.entries(EXIT) as [keyof typeof EXIT, number][]
  return [
    '# Exit statuses and error codes',
    '',
    'Generated from `lib/base/errors.ts`. See also [Troubleshooting](../guide/troubleshooting.md).',
    '',
    '`rankzero run` exits with the status of COMMAND, or 128+n if signal n ended it, even if logging failed.',
    'It uses the statuses below only if it fails before starting COMMAND.',
    '',
    '| Exit status | Meaning |',
    '|---|---|',
    ...exits.map(([name, status]) => `| ${status} | ${MEANING[name]} |`),
    '',
    'Error messages end with a code in square brackets. Scripts should match the code, not the message text.',
    '',
    '| Code | Exit status | Meaning |',
    '|---|---|---|',
    ...Object.entries(ERRORS).map(([code, { exit, meaning }]) => `| \`${code}\` | ${exit} | ${meaning} |`),
    '',
  ].join('\n')
}
