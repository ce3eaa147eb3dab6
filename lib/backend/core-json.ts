/** Reading the JSON of an answer whose fields may be missing or of another type. Pure. */
import type { Answer, Failure } from '../http/core-answer.ts'

export type Json = Readonly<Record<string, unknown>>

export const objectOf = (value: unknown): Json =>
  typeof value === 'object' && value !== null ? value as Json : {}

export const listOf = (value: unknown): Json[] => Array.isArray(value) ? value.map(objectOf) : []

export const bodyOf = (got: Answer | Failure): Json => 'status' in got ? got.body ?? {} : {}
