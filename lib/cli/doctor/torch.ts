/** Which diagnosis checks work with the installed PyTorch. Most of them rely on private APIs. */
import type { Finding } from '../../backend/index.ts'
import { pythonDir } from '../../launch/command.ts'
import { lossWithout } from '../../record/check-text.ts'
import { TORCH_ANSWER_MS } from '../limits.ts'
import { answer, pythonOnPath } from './programs.ts'

export interface TorchChecks {
  version: string | null
  /** The reason for each check that turned itself off. */
  off: Record<string, string>
  /** Why the test did not run to its end. */
  error?: string
}

/** Without PyTorch, this imports nothing. The probe is this command's, as it is under `rankzero run`. */
const CODE = `
import importlib.util, sys
if importlib.util.find_spec("torch") is None or sys.version_info < (3, 11):
    print("null")
else:
    sys.path.insert(0, sys.argv[1])
    from rankzero._diagnosis.selftest import main
    main()
`

/** Null without Python or PyTorch. */
export async function checkTorch(env: NodeJS.ProcessEnv): Promise<TorchChecks | null> {
  const python = pythonOnPath(env)
  const client = pythonDir()
  if (python === null || client === null) return null
  // Under `rankzero run`, the test must not start a second probe that reports to the job.
  const quiet = { ...env, RANKZERO_DIAGNOSIS: 'off' }
  const started = performance.now()
  const output = await answer(python, ['-B', '-c', CODE, client], quiet, TORCH_ANSWER_MS)
  try {
    const report = JSON.parse(output.trim().split('\n').at(-1)!) as Partial<TorchChecks> | null
    return report === null ? null : { version: null, off: {}, ...report }
  } catch {
    const isLate = performance.now() - started >= TORCH_ANSWER_MS
    const error = isLate ? `no answer within ${TORCH_ANSWER_MS / 1000} s` : 'Python exited without a result'
    return { version: null, off: {}, error }
  }
}

export function torchFindings(torch: TorchChecks | null, isEnabled: boolean): Finding[] {
  if (!isEnabled) {
    const what = 'diagnosis is turned off, so hangs, stragglers and crashes are not traced to a rank'
    return [
      { level: 'info', what, remedy: 'to turn it on, unset the diagnosis setting (RANKZERO_DIAGNOSIS)' },
    ]
  }
  if (torch?.error !== undefined) {
    const what = `the diagnosis checks could not be tested with PyTorch: ${torch.error}`
    return [{ level: 'info', what, remedy: 'check that this works: python3 -c "import torch"' }]
  }
  return Object.entries(torch?.off ?? {}).map(([check, reason]) => ({
    level: 'warning',
    what:
      `the diagnosis check '${check}' is off with PyTorch ${torch!.version} (${reason})` + lossWithout(check),
    remedy: 'upgrade rankzero or PyTorch; training and logging are not affected',
  }))
}

export function torchText({ version, off, error }: TorchChecks): string {
  if (error !== undefined) return 'not tested'
  const names = Object.keys(off)
  return `${version}, ${names.length === 0 ? 'all diagnosis checks work' : `checks off: ${names.join(', ')}`}`
}
