/**
 * JSON that people write by hand: its object, or what is wrong in their words. Pure.
 * An error repeats nothing of the text, which may hold a key.
 */

const FAULTS: readonly (readonly [form: RegExp, what: string])[] = [
  [/```/, 'remove the Markdown code fence (```)'],
  [/\/[/*]|#/, 'JSON does not allow comments'],
  [/['‘’“”„«»`]/, 'keys and strings need straight double quotes: "project"'],
  [/,(?=\s*[}\]])/, 'remove the trailing comma'],
  [/"\s*\n\s*"/, 'a comma is missing at the end of the line'],
  [/[{,]\s*[\w$]+\s*:/, 'keys need double quotes: "project"'],
  [/:\s*(?!true|false|null)[A-Za-z]/, 'values must be true, false, null, numbers or double-quoted strings'],
]

/** @throws Error whose message completes "<place>: …". */
export function readObject(text: string): object {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    throw new Error(text.trim() === '' ? 'it is empty; expected a JSON object' : whatIsWrong(text, error))
  }
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value
  throw new Error('it is not a JSON object')
}

/** The first fault that we know outside of its texts; else the place, as far as the parser tells it. */
function whatIsWrong(text: string, error: unknown): string {
  const bare = text.replace(/"(?:[^"\\\n]|\\.)*"/g, (whole) => `"${' '.repeat(whole.length - 2)}"`)
  const faults = FAULTS.flatMap(([form, what]) => {
    const at = form.exec(bare)?.index ?? -1
    return at < 0 ? [] : [{ at, what }]
  }).sort((a, b) => a.at - b.at)
  const [first] = faults
  if (first !== undefined) {
    return `invalid JSON: line ${bare.slice(0, first.at).split('\n').length}: ${first.what}`
  }
  const at = / at position \d+.*| \(line \d+.*/.exec(String(error))?.[0] ?? ''
  return `invalid JSON${at}`
}
