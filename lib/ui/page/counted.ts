/** What a chart of counts shows: asked for while it is in sight, and again while the run goes on. */
import { signal, type Signal } from '@preact/signals'
import type { RefObject } from 'preact'
import { useEffect, useMemo } from 'preact/hooks'
import type { CountsOf } from '../../record/index.ts'
import type { CountsAnswer } from '../types.ts'
import { SIGHT } from './series.ts'
import { client, follow, view } from './store.ts'

export interface Counted<Shown> {
  /** Ascending. */
  all: readonly Shown[]
  /** Of so many steps, one is shown. */
  width: number
}

/** `box`: the place of the chart. */
export function useCounts<Shown extends CountsAnswer['changed'][number]>(
  run: string,
  { type, name }: CountsOf,
  box: RefObject<HTMLElement | null>,
): Signal<Counted<Shown>> {
  const shown = useMemo(() => signal<Counted<Shown>>({ all: [], width: 1 }), [run, type, name])
  const { from, to } = view.value
  useEffect(() => {
    const steps = { ...(from !== null && { from }), ...(to !== null && { to }) }
    let [since, isWanted] = [0, true]
    let stop = (): void => {}
    const load = async (): Promise<void> => {
      for (let isPart = true; isPart;) {
        const answer = await client.counts(run, { type, name, since, ...steps })
        if (!isWanted) return
        const isFirst = since === 0
        ;({ now: since, isPart } = answer)
        // A rewind can remove steps without changing any.
        if (!isFirst && answer.changed.length === 0 && answer.steps.length === shown.peek().all.length)
          continue
        const known = new Map(shown.peek().all.map((one) => [one.step, one]))
        for (const one of answer.changed) known.set(one.step, one as Shown)
        shown.value = { all: answer.steps.flatMap((step) => known.get(step) ?? []), width: answer.width }
      }
    }
    const sight = new IntersectionObserver(([one]) => {
      stop()
      stop = one!.isIntersecting ? follow(run, load) : () => {}
    }, SIGHT)
    sight.observe(box.current!)
    return () => {
      isWanted = false
      sight.disconnect()
      stop()
    }
  }, [run, type, name, from, to])
  return shown
}
