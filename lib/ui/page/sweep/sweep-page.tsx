/** The Sweep page: how the hyperparameters of the filtered runs relate to a target metric. */
import type { JSX } from 'preact'

export function SweepPage(): JSX.Element {
  return <h2>Sweep</h2>
}
