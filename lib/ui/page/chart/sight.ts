import type { RefObject } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { SIGHT } from '../series.ts'

/** Whether the element is on or near the screen. Charts load their data only then. */
export function useInSight(element: RefObject<HTMLElement | null>): boolean {
  const [isSeen, setSeen] = useState(false)
  useEffect(() => {
    const sight = new IntersectionObserver((entries) => setSeen(entries.at(-1)!.isIntersecting), SIGHT)
    sight.observe(element.current!)
    return () => sight.disconnect()
  }, [])
  return isSeen
}
