import { Option, type Command } from 'commander'
import type { BackendCheck } from '../../backend/index.ts'
import { findSetting } from '../../config/find.ts'
import { printableAll } from '../../base/printable.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import { addBackends, checkNames } from '../options/backend-names.ts'
import { command, dirOf, type Exit, type Shared } from '../define.ts'
import type { Diagnosis } from './index.ts'
import { style, table } from '../io/output.ts'
import { torchText } from './torch.ts'

interface Flags extends Shared {
  backend?: string
  gpu?: true
  json?: true
}

export const doctorCommand = (exit: Exit): Command => command('doctor')
  .description('Show which rank a process would get here and why, and find problems that affect runs.')
  .option('--backend <B,...>', 'Also check the connection to these backends', addBackends)
  .addOption(new Option('--gpu', 'Instead, test rankzero on the GPU with your PyTorch').conflicts('backend'))
  .option('--json', 'Print one JSON object')
  .addHelpText('after', `
The report shows the rank, the world size and the variables that set them; launcher and Python versions;
resource limits; whether an aggregator responds, and its clock offset; and the directories that a run uses.
Findings follow, most severe first and each with a fix: error (runs will fail), warning (runs are degraded),
and info.

If Python has PyTorch, doctor trains a tiny model for a few seconds and lists the diagnosis checks that do not
work with that version.

With --backend comet, it also shows the server version, the proxy, whether the API key is valid, the workspace
and project, the server's clock offset, and the remaining rate limit if the server reports it.

With --gpu, it trains small models for about a minute, with the python3 on PATH and default settings. It
checks that tensor values arrive exactly, no synchronization is added, a graph capture survives, the weights
equal those of a run without rankzero, and a NaN and a hang name their rank. It exits with 0 only if all pass.

To see what each rank detects, start doctor with your launcher: rankzero run --nproc 2 -- rankzero doctor

Examples:
  rankzero doctor --json
  rankzero doctor --gpu`)
  .action(async (flags: Flags) => {
    if (flags.gpu === true) {
      const { gpuText, testOwnGpu } = await import('./gpu.ts')
      const report = withoutSecrets(await testOwnGpu(process.env))
      const text = flags.json === true ? `${JSON.stringify(report)}\n` : gpuText(printableAll(report))
      process.stdout.write(text)
      return exit(report.checks.every(({ result }) => result === 'passed') ? 0 : 1)
    }
    const { diagnose } = await import('./index.ts')
    // Not by the variable: a rank that asks has no key.
    const named = findSetting('backend', { flags: { backend: flags.backend }, env: {} }).value
    checkNames(named)
    const diagnosis = withoutSecrets(await diagnose(dirOf(flags), process.env, named))
    const json = `${JSON.stringify(diagnosis)}\n`
    process.stdout.write(flags.json === true ? json : diagnosisText(printableAll(diagnosis)))
  })

type Asked = Diagnosis['head']['asked'][number]

function askedText({ name, address, port, answer, head, offsetMs, why }: Asked): string {
  const where = port === 0 ? address : `${address}:${port}`
  const what = head === null ? answer : `${answer}, which points to ${head}`
  const clock = offsetMs === null ? '' : `; clock offset ${Math.round(offsetMs)} ms`
  return `${name}${where === '' || where === name ? '' : ` (${where})`}: ${why === '' ? what : why}${clock}`
}

/** What is known; `clockMs: 5` as `clock 5 ms`, `callsLeft: 7` as `calls left 7`. */
const factsText = (facts: BackendCheck['facts']): string => Object.entries(facts)
  .filter(([, value]) => value !== null).map(([fact, value]) => fact.endsWith('Ms')
    ? `${fact.slice(0, -2)} ${value} ms`
    : `${fact.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)} ${value}`).join(', ')

function pythonText(python: Diagnosis['python']): string {
  if (python === null) return 'none on PATH'
  const { version, path, client, clientInRun } = python
  const shown = (one: typeof client): string => one === null ? 'no rankzero' : `rankzero ${one.version}`
  const inRun = client?.path === clientInRun?.path ? '' : `; under rankzero run ${shown(clientInRun)}`
  return `${version} (${path}), imports ${shown(client)}${inRun}`
}

const INSTALLED = { npm: 'by npm', pip: 'by pip', checkout: 'source checkout' }

function limitsText({ openFiles, processes, memlock, somaxconn }: Diagnosis['limits']): string {
  const shown = (value: number | null): string => value === null ? 'unlimited' : String(value)
  const locked = memlock === null ? 'unlimited' : `${Math.round(memlock / 2 ** 20)} MiB`
  return `${shown(openFiles)} open files, ${shown(processes)} processes, ${locked} locked memory, `
    + `${shown(somaxconn)} queued connections`
}

const COLOURS = { error: 'red', warning: 'yellow', info: 'dim' } as const

function diagnosisText(one: Diagnosis): string {
  const variables = Object.entries(one.variables).map(([name, value]) => `${name}=${value}`).join(' ')
  const launched = one.launchedBy
  const launchers = one.launchers.map(({ name, version }) => `${name} ${version ?? '?'}`).join(', ')
  const facts: [string, string][] = [
    ['rank', `${one.rank} of ${one.worldSize}, local rank ${one.localRank}, on ${one.node}`],
    ['source', `${one.source}${variables === '' ? '' : `: ${variables}`}`],
    ['job', `rendezvous ID ${one.meeting} (from ${one.meetingFrom})`],
    ['versions', `rankzero ${one.versions.rankzero}, node ${one.versions.node}, `
      + (one.native === 'addon' ? 'native addon' : 'JavaScript fallback')],
    ['installed', `${INSTALLED[one.installed.by]}: ${one.installed.path}`],
    ['launched', launched === null ? 'directly (no launcher)' : `by ${launched.name} (pid ${launched.pid})`],
    ['launchers', launchers === '' ? 'none on PATH' : launchers],
    ['python', pythonText(one.python)],
    ...one.torch === null ? [] : [['pytorch', torchText(one.torch)] satisfies [string, string]],
    ['limits', limitsText(one.limits)],
    ...one.head.asked.map((asked): [string, string] => ['head', askedText(asked)]),
    ...one.lockServers.map(({ server, version }): [string, string] =>
      ['locks', `${server}: ${version === null ? 'no response' : `etcd ${version}`}`]),
    ...one.backends.map(({ name, facts }): [string, string] => [name, factsText(facts)]),
  ]
  if (one.bucket) facts.push(['bucket', `${one.bucket.url}, ${one.bucket.isUsable ? '' : 'not '}usable`])
  const places = one.places.map(({ what, path, type, free, writable }) =>
    [what, path, type, `${(free / 2 ** 30).toFixed(1)} GiB free`, writable ? '' : 'not writable'])
  const findings = one.findings.map(({ level, what, remedy }) =>
    `${style(COLOURS[level], level.padEnd(9))}  ${what}\n${' '.repeat(11)}${remedy}\n`)
  return facts.map(([name, text]) => `${style('dim', name.padEnd(9))}  ${text}\n`).join('')
    + `\n${table(['directory', 'path', 'file system', 'space', ''], places)}\n`
    + (findings.length === 0 ? `${style('green', 'no problems found')}\n` : findings.join(''))
}
