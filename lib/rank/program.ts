/** A launch's command and config without resume options, which a retry may add or change. Pure. */
import { configDigest } from './job.ts'
import { sha256 } from './sha256.ts'

/** Digests, because arguments and configs may hold secrets. */
export interface Program {
  script: string
  /** The word after a resume option may be its value or another argument, so this has both readings. */
  commands: string[]
  config: string
  /** A resume option is set, and not to a value such as `false`. */
  hasResumeOption: boolean
}

const UNSET = ['', '0', 'false', 'no', 'none', 'null', 'never']

/** `teacher_ckpt_path` and `resumes_dir` describe a training, so they are no resume options. */
function isResumeName(name: string): boolean {
  const words = name
    .replace(/([a-z])([A-Z])/g, '$1_$2')
    .replaceAll('-', '_')
    .toLowerCase()
  return /(^|[+._])(?<!no_)(auto)?resume($|[._])|(^[+_]*|\.)ckpt_path$/.test(words)
}

const isMapping = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

function isSet(value: unknown): boolean {
  if (typeof value === 'object' && value !== null) return Object.values(value).some(isSet)
  return Boolean(value) && !UNSET.includes(String(value).toLowerCase())
}

/** @param values Gets the values of the options that were removed. */
function stripConfig(config: unknown, values: unknown[]): unknown {
  if (!isMapping(config)) return config
  const kept = Object.entries(config).flatMap(([name, value]): [string, unknown][] => {
    if (!isResumeName(name)) return [[name, stripConfig(value, values)]]
    values.push(value)
    return []
  })
  return Object.fromEntries(kept)
}

function stripCommand(words: readonly string[], values: unknown[]): string[][] {
  const [withoutValues, withValues]: [string[], string[]] = [[], []]
  let awaitsValue = false
  for (const word of words) {
    const [, name = '', value] = /^([-+\w.]+)(?:=(.*))?$/s.exec(word) ?? []
    const isOption: boolean = (word.startsWith('-') || value !== undefined) && isResumeName(name)
    if (isOption) values.push(value ?? true)
    else if (awaitsValue && !word.startsWith('-')) values[values.length - 1] = word
    else withoutValues.push(word)
    if (!isOption) withValues.push(word)
    awaitsValue = isOption && value === undefined
  }
  return [withoutValues, withValues]
}

const digestOf = (words: readonly string[]): string => sha256(words.join('\0')).slice(0, 8)

/** @param words The script, or options and inline code, and then its arguments. @param config Plain JSON. */
export function describeProgram(words: readonly string[], config: unknown): Program {
  const values: unknown[] = []
  return {
    script: digestOf(words.slice(0, words.findIndex((word) => !word.startsWith('-')) + 1)),
    commands: stripCommand(words, values).map(digestOf),
    config: configDigest(stripConfig(config, values)),
    hasResumeOption: values.some(isSet),
  }
}
