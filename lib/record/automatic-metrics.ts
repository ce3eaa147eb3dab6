/** The metrics that rankzero logs by itself for a PyTorch job. */
export const AUTOMATIC: ReadonlySet<string> = new Set(
  ['step_ms', 'data_ms', 'lr', 'grad_norm', 'gpu_memory_gb', 'loss'].map((name) => `torch/${name}`),
)
