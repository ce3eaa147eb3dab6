import { ask } from '../base/subprocess.ts'
import { BATCH_ANSWER_MS } from './limits.ts'
import { whyStopped } from './core-batch.ts'

/**
 * Why the batch system stops this job; undefined: it does not say, or somebody cancelled it. The first task
 * asks for all: thousands at once would be too much for its controller.
 */
export async function askBatch(env: NodeJS.ProcessEnv): Promise<string | undefined> {
  const job = env['SLURM_JOB_ID']
  if (job === undefined || !/^\d+$/.test(job) || (env['SLURM_PROCID'] ?? '0') !== '0') return undefined
  const answer = await ask(['scontrol', 'show', 'job', '--oneliner', job], BATCH_ANSWER_MS)
  return whyStopped(answer?.stdout ?? '', Number(env['SLURM_RESTART_COUNT'] ?? 0))
}
