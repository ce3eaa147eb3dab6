/**
 * Decides whether a named value is a credential. Pure.
 *
 * Machine learning is full of tokens and keys that are no secrets (`eos_token`, `sort_key`), so the name sets
 * how much evidence the value must add: none for `api_key`, a random-looking string for `service_key`.
 */

export const HIDDEN = '***'

/** What a value must look like to count as a secret, from the least evidence to the most. */
export const Evidence = { none: 0, long: 1, cryptic: 2, opaque: 3, random: 4, never: 5 } as const
export type Evidence = (typeof Evidence)[keyof typeof Evidence]

/** The last word of every name that can hold a secret, as the source of a regular expression. */
const LAST_WORD = '(?:token|key(?:[-_]?id)?|secret|pass(?:word|wd|phrase)?|pwd|credential|cookie'
  + '|auth(?:orization)?|sig(?:nature)?|login)s?'
const ENDS_IN_LAST_WORD = new RegExp(`${LAST_WORD}$`, 'i')

/** What may follow that word to tell several credentials apart: `API_KEY_2`, `HF_TOKEN_WRITE`. */
const VARIANT = '(?:[-_]?\\d{1,3}|[-_](?:backup|base|dev|new|old|prod|production|read|ro|rw|staging|test'
  + '|value|write))'
const ENDS_IN_VARIANT = new RegExp(`${VARIANT}$`, 'i')
export const NAME_ENDING = `${LAST_WORD}${VARIANT}?`

/** Only the end of a name decides, which bounds the work for each name. */
export const NAME_CHARS_MAX = 64

/** Words that make a credential of the `token`, `key` or `pass` that follows them. */
const CREDENTIAL_QUALIFIER = new RegExp('(?:api|access|auth|secret|private|wandb|(?:^| )(?:account|admin'
  + '|anthropic|app|aws|azure|bearer|bot|ci|client|comet|databricks|db|deploy|encryption|gemini|gh|github'
  + '|gitlab|hf|hub|hugging ?face|kaggle|license|login|master|mlflow|neptune|ngc|npm|openai|pypi|refresh|sas'
  + '|security|session|signing|slack|smtp|ssh|subscription|tracking|vault))$')

/** Before `key`, these may as well name a column or a dictionary entry. */
const AMBIGUOUS_QUALIFIER = /(?:^| )(?:app|bot|ci|client|db|login|refresh|session|tracking)$/

/** Words that make a vocabulary entry or a unit of the `token` that follows them. */
const VOCABULARY_QUALIFIER = new RegExp('(?:^| )(?:added|audio|begin|blank|boi|bos|class|cls|delimiter|end'
  + '|eod|eoi|eol|eom|eos|eot|first|image|img|initializer|instance|lang|last|mask|max|min|modifier|new|next'
  + '|n|num|oov|pad|padding|per|placeholder|prefix|prompt|sep|separator|sos|special|start|stop|suffix|think'
  + '|tik|unk|unknown|video|vision|answer|assistant|concept|control|decoder|drop|fill|global|human|language'
  + '|negative|patch|pool|pooling|positive|query|readout|register|space|target|trigger|word)$')

/** How much evidence a value under this name needs. Nested names are joined: `wandb.key`. */
export function evidenceFor(name: string): Evidence {
  const tail = name.slice(-NAME_CHARS_MAX)
  const stem = tail.replace(ENDS_IN_VARIANT, '')
  return Math.max(evidenceForStem(stem), stem === tail ? Evidence.none : Evidence.opaque) as Evidence
}

function evidenceForStem(tail: string): Evidence {
  const match = ENDS_IN_LAST_WORD.exec(tail)
  if (match === null) return Evidence.never
  const before = tail.slice(0, match.index)
  const words = before.replace(/([a-z\d])([A-Z])/g, '$1 $2').toLowerCase()
  const qualifier = words.replace(/[^a-z\d]+/g, ' ').trim()
  const isBare = qualifier === '' || /[./]$/.test(before)
  const isQualified = CREDENTIAL_QUALIFIER.test(qualifier)
  switch (match[0].toLowerCase()) {
    case 'token':
      if (isQualified || qualifier === '') return Evidence.none
      return !isBare && VOCABULARY_QUALIFIER.test(qualifier) ? Evidence.random : Evidence.cryptic
    case 'key':
      if (qualifier === '' || AMBIGUOUS_QUALIFIER.test(qualifier)) return Evidence.opaque
      return isQualified ? Evidence.none : Evidence.random
    case 'keys': case 'tokens':
      // `tracking_keys` lists metrics, and `api_tokens` may be a count.
      if (/(?:api|access|secret|private)keys$/i.test(qualifier + match[0])) return Evidence.none
      return isQualified ? Evidence.opaque : Evidence.never
    case 'pass':
      return isQualified ? Evidence.none : isBare ? Evidence.long : Evidence.random
    case 'auth': case 'cookie': case 'login':
      return Evidence.opaque
    case 'signature':
      return Evidence.random
    case 'authorization': case 'credential': case 'credentials': case 'passphrase': case 'passwd':
    case 'password': case 'passwords': case 'pwd': case 'secret': case 'secrets':
      return Evidence.none
    default:
      return isQualified ? Evidence.none : Evidence.never
  }
}

/** Values that name a secret or its absence without being one: `None`, `$HF_TOKEN`, `</s>`, `key.json`. */
const PLACEHOLDERS = [
  /^(?:\\?|\*\*\*|true|false|none|null|undefined|yes|no|auto|\?\?\?)$/i,
  /^\$(?:[A-Z_][A-Z\d_]*$|\{[\w.: ]*\}?$|\{\{|\()/,
  /^(?:<[^<>]*>|\[[A-Z_]*\]|\{[\w.]*\}?)$/,
  /^(?:~|\.{0,2})\/[\w./-]*\.(?:json|pem|txt|ya?ml|key)$/,
]
const NUMBER = /^[-+]?\d[\d.,]*(?:e[-+]?\d+)?[a-z%]{0,2}$/i

/** Only the start of a value decides, which bounds the work for each value. */
export const VALUE_CHARS_MAX = 256

/** A word, an acronym, or a number with its unit: `Bert`, `LM`, `7b`. */
const SEGMENT = /[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+(?:[a-z](?![a-z]))?/g

/** Whether people wrote it: `learnable`, `BertForSequenceClassification`, `resnet50imagenet1k`. */
export function isWords(text: string): boolean {
  const segments = text.slice(0, VALUE_CHARS_MAX).match(SEGMENT) ?? []
  const isWord = (one: string): boolean => /^[A-Z]?[a-z]{1,24}$/.test(one) && /^(?=..).*[aeiouy]/i.test(one)
  const isShort = (one: string): boolean => /^(?:[A-Z]{1,5}|[1-9]\d{0,3}[a-z]?|v|[Gg]pt)$/.test(one)
  const inWords = segments.filter((one) => isWord(one) && one.length > 2).join('').length
  return segments.every((one) => isWord(one) || isShort(one)) && inWords >= 0.6 * segments.join('').length
}

/** Paths and identifiers are short words between separators. */
const isDistinctive = (value: string): boolean =>
  value.length >= 16 && /[a-z\d]{12}/i.test(value) && /\d/.test(value) && /[a-z]/i.test(value)

/** Whether `text` is a secret, under a name that needs this much evidence. */
export function isSecretValue(text: string, evidence: Evidence): boolean {
  if (evidence === Evidence.never) return false
  const value = text.slice(0, VALUE_CHARS_MAX)
  if (PLACEHOLDERS.some((pattern) => pattern.test(value))) return false
  if (evidence === Evidence.none) return true
  if (value.length < 8 || /[\s<>|[\]]|:\/\//.test(value) || NUMBER.test(value)) return false
  if (evidence === Evidence.long) return true
  if (evidence === Evidence.cryptic) return !isWords(value)
  const isOpaque = isDistinctive(value) && !isWords(value)
  if (evidence === Evidence.opaque) return isOpaque && !/\.[a-z]{2,8}$/.test(value)
  // Mixed case rules out commit hashes and digests.
  return isOpaque && /^[\w+=-]{20,}$/.test(value) && (value.match(/[a-z]\d*[A-Z]/g)?.length ?? 0) >= 4
}

/** The values in a JSON object of HTTP headers, each also without a scheme such as `Bearer`. */
export function headerValuesIn(json: string): string[] {
  try {
    const values = Object.values(JSON.parse(json) as object).filter((value) => typeof value === 'string')
    return values.flatMap((value) => [value, value.replace(/^\S+ +/, '')])
  } catch {
    return []
  }
}

/** The credentials in an environment that are distinctive enough to be recognized without their names. */
export function secretsOf(env: Readonly<Record<string, string | undefined>>): string[] {
  const values = Object.entries(env).flatMap(([name, value = '']) => {
    if (name.endsWith('_HTTP_HEADERS')) return headerValuesIn(value).filter(isDistinctive)
    const stem = name.replace(ENDS_IN_VARIANT, '')
    const isSecret = evidenceFor(stem) <= Evidence.cryptic && isSecretValue(value, Evidence.long)
    return isSecret && isDistinctive(value) && !/^\/|\.[a-z]{2,8}$/.test(value) ? [value] : []
  })
  // Longest first, since one may contain another.
  return [...new Set(values)].sort((a, b) => b.length - a.length)
}
