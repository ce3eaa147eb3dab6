/** Validates and rate-limits the `run.alert()` calls of a process. Python's twin is `_logger/alerts.py`. */
import type { FindingLevel } from '../record/diagnosis.ts'
import { FINDING_LEVELS } from '../record/findings.ts'
import type { Bodies } from '../record/index.ts'
import { ALERT_WINDOW_MS, ALERTS_PER_WINDOW_MAX } from '../record/limits.ts'
import { ALERT_CHARS_MAX, ALERT_TITLES_MAX } from './limits.ts'

/** The arguments of `run.alert()` after the title, not validated yet. */
export type AlertOptions = Partial<Record<'text' | 'level' | 'wait', unknown>>

type Facts = Bodies['facts']

export class AlertLimiter {
  readonly #warn: (line: string) => void
  /** By level and title; the oldest first. */
  readonly #lastAt = new Map<string, number>()
  #recent: { at: number; level: FindingLevel }[] = []
  #dropped = 0

  constructor(warn: (line: string) => void) {
    this.#warn = warn
  }

  /**
   * The record of a call, or null if it is dropped.
   *
   * @param step The last logged step, or -1.
   * @param now A monotonic time in ms.
   */
  admit(title: unknown, options: AlertOptions, step: number, now: number): Facts | null {
    const level = this.#levelOf(options.level ?? 'info')
    const heading = String(title).slice(0, ALERT_CHARS_MAX)
    const key = `${level} ${heading}`
    const isRepeat = now - (this.#lastAt.get(key) ?? -Infinity) < this.#waitMsOf(options.wait)
    if (isRepeat || this.#isFlood(level, now)) {
      this.#dropped++
      return null
    }
    const text = String(options.text ?? '').slice(0, ALERT_CHARS_MAX)
    this.#recent.push({ at: now, level })
    this.#lastAt.delete(key)
    this.#lastAt.set(key, now)
    if (this.#lastAt.size > ALERT_TITLES_MAX) this.#lastAt.delete(this.#lastAt.keys().next().value!)
    return { alert: { title: heading, text, level, step: step < 0 ? null : step }, ...this.takeDropped() }
  }

  /** The record of the calls that were dropped since the last one, or null. */
  takeDropped(): Facts | null {
    const alertsDropped = this.#dropped
    this.#dropped = 0
    return alertsDropped === 0 ? null : { alertsDropped }
  }

  #isFlood(level: FindingLevel, now: number): boolean {
    this.#recent = this.#recent.filter(({ at }) => now - at < ALERT_WINDOW_MS)
    if (this.#recent.filter((one) => one.level === level).length < ALERTS_PER_WINDOW_MAX) return false
    this.#warn(
      `alert(): more than ${ALERTS_PER_WINDOW_MAX} alerts in a minute; the rest are dropped and counted. ` +
        'Put values that change into the text, not the title.',
    )
    return true
  }

  /** An alert with a wrong option is still worth sending. */
  #levelOf(given: unknown): FindingLevel {
    const name = String(given).toLowerCase()
    const level = name === 'warn' ? 'warning' : FINDING_LEVELS.find((one) => one === name)
    if (level === undefined) this.#warn('alert(): level must be info, warning or error; using warning.')
    return level ?? 'warning'
  }

  #waitMsOf(seconds: unknown): number {
    if (typeof seconds === 'number' && seconds >= 0) return seconds * 1000
    if (seconds != null) this.#warn('alert(): wait must be a number of seconds, 0 or more; using 60.')
    return ALERT_WINDOW_MS
  }
}
