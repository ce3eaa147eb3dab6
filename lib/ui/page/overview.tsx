import type { JSX } from 'preact'
import type { FullStatus, RunLine } from '../types.ts'
import { About } from './about.tsx'

export function Overview({ run, status }: { run: RunLine; status: FullStatus | null }): JSX.Element {
  return <About runs={[run]} status={status} />
}
