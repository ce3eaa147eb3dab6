import { ERRORS } from '../../lib/base/errors.ts'

export function errorsPage(): string {
  return [
    '# Exit statuses and error codes',
    '',
    'Generated from `lib/base/errors.ts`. See also [Troubleshooting](../guide/troubleshooting.md).',
    '',
    '`rankzero run` exits with the status of COMMAND, or 128+n if signal n ended it, even if logging failed.',
    'It uses the statuses below only if it fails before starting COMMAND.',
    'Other commands exit with 0 on success, and with 1 if a check such as `drill` fails.',
    '',
    'Error messages end with a code in square brackets. Scripts should match the code, not the message text.',
    '',
    '| Code | Exit status | Meaning |',
    '|---|---|---|',
    ...Object.entries(ERRORS).map(([code, { exit, meaning }]) => `| \`${code}\` | ${exit} | ${meaning} |`),
    '',
  ].join('\n')
}
