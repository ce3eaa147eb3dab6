/** Asks about artifacts, and asks again at each look for news: aliases move also when no run is live. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ArtifactAnswers, Problem } from '../../artifacts/types.ts'
import { client, news, view } from '../store.ts'

interface Props<Show extends keyof ArtifactAnswers> {
  show: Show
  of: string
  children: (answer: ArtifactAnswers[Show]) => JSX.Element
}

/** Its parent gives it a new `key` when `show` or `of` changes. */
export function Answer<Show extends keyof ArtifactAnswers>({ show, of, children }: Props<Show>): JSX.Element {
  const { filter, page, versionSort: sort, showsAllMetrics: all } = view.value
  const [answer, setAnswer] = useState<ArtifactAnswers[Show] | Problem | null>(null)
  useEffect(() => {
    let [isWanted, isLoading] = [true, false]
    const load = async (): Promise<void> => {
      isLoading = true
      // The frame of the page says it when the server does not answer.
      const got = await client.artifacts({ show, of, filter, page, sort, all }).catch(() => null)
      if (isWanted && got !== null) setAnswer(got)
      isLoading = false
    }
    const stop = news.subscribe(() => { if (!isLoading) void load() })
    return () => {
      isWanted = false
      stop()
    }
  }, [filter, page, sort, all])
  if (answer === null) return <p class="legend">Loading artifacts…</p>
  return 'problem' in answer ? <p class="problem">{answer.problem}</p> : children(answer)
}
