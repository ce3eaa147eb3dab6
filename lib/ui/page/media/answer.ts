import { useEffect, useState } from 'preact/hooks'
import type { MediaAnswer, MediaAnswers, MediaAsked } from '../../model/core-media.ts'
import { client, isLive, news, runs } from '../store.ts'

interface Loaded<Show extends keyof MediaAnswers> {
  /** The previous answer stays until the next one arrives, so that a moving slider does not flicker. */
  answer: MediaAnswer<Show> | null
  error: string
  isLoading: boolean
}

/** Asks again while a ledger is being read, while one of the runs is live, and after an error. */
export function useMedia<Show extends keyof MediaAnswers>(
  ids: readonly string[],
  asked: MediaAsked & { show: Show },
): Loaded<Show> {
  const key = JSON.stringify([ids, asked])
  const [loaded, setLoaded] = useState({ key: '', answer: null as MediaAnswer<Show> | null, error: '' })
  useEffect(() => {
    let [isStopped, isBusy, isFinal] = [false, false, false]
    const load = async (): Promise<void> => {
      const hasEnded = !ids.some((id) => isLive(runs.peek().get(id)))
      isBusy = true
      try {
        for (let isPart = true; isPart;) {
          const answer = await client.media(ids, asked)
          if (isStopped) return
          setLoaded({ key, answer, error: '' })
          isPart = answer.isPart
        }
        isFinal = hasEnded
      } catch (error) {
        if (!isStopped) setLoaded({ key, answer: null, error: (error as Error).message })
      }
      isBusy = false
    }
    const unsubscribe = news.subscribe(() => {
      if (ids.some((id) => isLive(runs.peek().get(id)))) isFinal = false
      if (!isBusy && !isFinal) void load()
    })
    return () => {
      isStopped = true
      unsubscribe()
    }
  }, [key])
  return { ...loaded, isLoading: loaded.key !== key || loaded.answer?.isPart === true }
}
