/** The environment variables that a run records. lib/python/rankzero/_logger/provenance.py has the same. */

const PREFIXES = (
  'CUDA_ CUBLAS_ CUDNN_ NCCL_ RCCL_ GLOO_ TORCH_ PYTORCH_ TORCHDYNAMO_ TORCHINDUCTOR_ OMP_ MKL_ XLA_ JAX_ ' +
  'PYTHONHASHSEED'
).split(' ')
/** They place a rank or its files, and so differ between equal trainings. */
const PLACEMENT = /_(VISIBLE_DEVICES|CACHE_DIR)$/
const VARIABLES_MAX = 100
const VALUE_CHARS_MAX = 1000

/** A longer value is replaced as a whole, because redaction would miss a secret that is cut in half. */
export function variablesOf(env: NodeJS.ProcessEnv): Record<string, string> {
  const names = Object.keys(env).filter(
    (name) => PREFIXES.some((one) => name.startsWith(one)) && !PLACEMENT.test(name),
  )
  const entries = names.toSorted().map((name) => [name, env[name] ?? ''] as const)
  return Object.fromEntries(
    entries
      .slice(0, VARIABLES_MAX)
      .map(([name, value]) => [name, value.length > VALUE_CHARS_MAX ? '…' : value]),
  )
}
