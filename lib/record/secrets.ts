/**
 * Redaction: the one function that replaces credentials with `***` in everything that is recorded. Pure.
 *
 * A credential is recognized by its name (secret-names.ts), by its place in a URL or header, by its issuer's
 * format, or by being one of the `known` values. Redacting twice changes nothing more. Time is linear in the
 * input: every pattern starts at a fixed word and reads a bounded distance, unless it consumes what it reads.
 */
import {
  Evidence, evidenceFor, HIDDEN, isSecretValue, isWords, NAME_CHARS_MAX, NAME_ENDING, VALUE_CHARS_MAX,
} from './secret-names.ts'

/** A Comet key that ends in its server, as Base64 of a JSON object. */
const COMET_SUFFIXED = '(?:sa-)?[A-Za-z0-9]{25}(?:[A-Za-z0-9]{39})?\\*eyJ[\\w+/-]{8,}={0,2}'

/** Formats that issuers give their keys so that scanners find them. */
const KEY_FORMATS = [
  'A[KS]IA[0-9A-Z]{16}', 'AIza[\\w-]{30,}', 'gh[oprsu]_\\w{20,}', 'github_pat_\\w{20,}', 'glpat-[\\w-]{16,}',
  'hf_[A-Za-z0-9]{16,}', '(?:sk|pypi|nvapi)-(?=[\\w-]{0,80}?[A-Za-z0-9]{16})[\\w-]+', 'sk_live_\\w{16,}',
  'xox[a-z]-[\\w-]{10,}', 'npm_[A-Za-z0-9]{30,}', 'dapi[0-9a-f]{32}', 'gsk_[A-Za-z0-9]{30,}',
  'wandb_v1_\\w{30,}', 'ya29\\.[\\w-]{20,}', 'eyJ[\\w-]{8,}\\.eyJ[\\w-]{8,}\\.[\\w-]*',
  COMET_SUFFIXED, 'sa-[A-Za-z0-9]{25}(?![A-Za-z0-9])',
]

/** Secrets that need no name. The first group of each is the text before the secret, and is kept. */
const UNNAMED = [
  /()-----BEGIN [A-Z ]{0,20}PRIVATE KEY[^]*?(?:-----END [A-Z ]{0,40}-----|$)/g,
  // `ssh://git@host` only names a user, but over HTTP the user may be a token.
  /(https?:\/\/)[^\s/?#'"]+(?=@)/gi,
  /(:\/\/)[^\s/?#:'"]*:[^\s/'"]*(?=@(?!sha256:))/g,
  // An unescaped password may contain a slash; a port is followed by one.
  /(:\/\/)[\w.%-]{1,64}:(?!\d{1,5}[/?#])[^\s@'"]{1,128}(?=@(?!sha256:))/g,
  // The path of a database has no `@`, so there a port cannot be meant.
  /((?:postgres|mysql|redis|mongodb|amqp|s3)[\w+]{0,16}:\/\/)[\w.%-]{1,64}:[^\s@'"]{1,128}(?=@)/g,
  /(hooks\.slack\.com\/\w{1,20}\/|discord(?:app)?\.com\/api\/webhooks\/)[\w/-]{16,}/g,
  /((?:webhook|outlook)\.office(?:365)?\.com\/webhook\w{0,2}\/)[\w@/-]{16,}/g,
  /(api\.telegram\.org\/(?:file\/)?bot)\d{1,16}(?::|%3A)[\w-]{16,}/gi,
  /(authorization[\\"':= ]{1,8}(?:apikey|basic|bearer|token) )[\w.~+/=-]+/gi,
  /(\b(?:curl|wget) [^\n;|]{0,200}?(?<= )(?:-u|--user)[ =]["']?)[^\s:"']{1,64}:[^\s"'$]+/g,
  /(\b(?:sshpass|(?:docker|podman) login[^\n;|&]{0,200}?) -p {1,4}["']?)[^\s"'$;&|]+/g,
]

/** Names and prose begin in these ways too, so the rest of the match must confirm it. */
const SUSPECTED: readonly (readonly [RegExp, (value: string) => boolean])[] = [
  [/(\bbasic {1,4})[\w+/]{12,}={0,2}/gi, isLogin],
  [/(\bbearer {1,4})(?=[\w.~+/-]{0,64}[\d=]|[a-z]{24})[\w.~+/=-]{12,}/gi, (value) => !isWords(value)],
  [
    new RegExp(`()(?<![\\w-])(?:${KEY_FORMATS.join('|')})`, 'g'),
    (key) => /^hf_[A-Za-z]{34}$/.test(key) || !isWords(key.replace(/^[a-z]+[-_]/, '')),
  ],
]

/** HTTP Basic authentication is `user:password` in Base64. */
function isLogin(value: string): boolean {
  const start = value.replaceAll(/[=_]/g, '').slice(0, VALUE_CHARS_MAX)
  return /^(?=.*:)[ -~\x80-\xff]+$/.test(atob(start.slice(0, start.length % 4 === 1 ? -1 : undefined)))
}

/** Help texts show where a login goes. */
const EXAMPLE_LOGIN = '://USER:PASSWORD'

const NAME_END = new RegExp(`${NAME_ENDING}(?![\\w-])`, 'gi')
/** Reads a name backwards from its end, with the word before it in `API key: …` and `login(key=…)`. */
const WHOLE_NAME = /(?<=((?:\b(?:api|access|secret|auth) |login\()?[\w.-]*))/iy

/** What stands between a name and its value, and the least evidence that this form of writing needs. */
const SEPARATORS: readonly (readonly [RegExp, Evidence])[] = [
  // name=value, env["NAME"] = value, name: str = value
  [/^(?:\\?["']\]?)?(?:: ?[\w[\]| ]{1,30}?(?= = ))?[ \t]*(?::=|=>|=(?!=))[ \t]*/, Evidence.none],
  [/^(?:\\?["'])?[ \t]*:(?!:)[ \t]*/, Evidence.none],
  // A Kubernetes variable, in YAML or in a patch of it.
  [/^["']?\r?\n[-+ ] *value: */, Evidence.long],
  [/^["'],(?: *\w+=[\w.]+,)* *default=/, Evidence.long],
  // setdefault("NAME", "value"), login("value"), `wandb login value`, "invalid token value", a table
  [/^(?:\\?["'], *(?=\\?["'])|\((?=["'])| +(?:(?:--[a-z-]+|\.{3,}|\|) +)*)/, Evidence.opaque],
]
/** `--flag value`, also across a continued line or in a printed list of arguments. */
const AFTER_FLAG = /^(?:(?:[ \t]|\\\r?\n[-+]?(?=\s))+|\\?["'], *(?=\\?["']))(?![ \t]|\\?["']?--?[a-z])/i
/** A comma or bracket ends a value only where a list goes on, since passwords contain them too. */
const VALUE_END = /(?<!\\)\s|\\?["'`]|[;&|]|[,)}\]](?=[\s,;)}\]"']|$|[\w.-]{1,40}[=:])/g
const QUOTE_END: Readonly<Record<string, RegExp>> = {
  '"': /(?<!\\)"|\n/g, '\'': /['\n]/g, '\\"': /\\"|\n/g, '\\\'': /\\'|\n/g,
}
const COLOR = /\u001B\[[\d;]{0,40}m/g
const MEASUREMENT = /^-?(?:[\d.]{1,15}(?:e[-+]?\d{1,3})?(?:[mnu]?s|%)?|nan|inf)$/i

interface NamedSecret {
  start: number
  end: number
  value: string
  isQuoted: boolean
}

/** The value that starts at `start`, with its quotes. */
function valueAt(text: string, start: number): NamedSecret {
  const [opening = '', quote = ''] = /^b?(\\?["'])/.exec(text.slice(start, start + 3)) ?? []
  const pattern = QUOTE_END[quote] ?? VALUE_END
  pattern.lastIndex = start + opening.length
  const match = pattern.exec(text)
  const stop = match?.index ?? text.length
  const end = quote !== '' && match?.[0] === quote ? stop + quote.length : stop
  return { start, end, value: text.slice(start + opening.length, stop), isQuoted: quote !== '' }
}

/** Where the secret that follows a name starts, counted from the end of the name; -1 if there is none. */
function secretAfter(before: string, after: string): number {
  WHOLE_NAME.lastIndex = before.length
  const name = WHOLE_NAME.exec(before)![1]!
  const isInQuery = /[?&]/.test(before.at(-name.length - 1) ?? '')
  let evidence = isInQuery && /sig(?:nature)?$/i.test(name) ? Evidence.none : evidenceFor(name)
  if (evidence === Evidence.never) return -1
  const flag = /^--?[a-z]/i.test(name) ? AFTER_FLAG.exec(after) : null
  const [pattern, least] = flag === null
    ? SEPARATORS.find(([each]) => each.test(after)) ?? [] : [AFTER_FLAG, Evidence.none]
  if (pattern === undefined || least === undefined) return -1
  const separator = pattern.exec(after)![0]
  const { start, end, value, isQuoted } = valueAt(after, separator.length)
  if (/:[ \t]*$/.test(separator)) {
    // Prose has colons too: "next token: the", "invalid password: try again".
    const isProse = !isQuoted && /^[a-z]+:?$/i.test(value) && /^,? \w/.test(after.slice(end))
    if (isProse || /^token$/i.test(name)) evidence = Evidence.opaque
  }
  // `ms/token=12.5` is a measurement, and `PWD=/home/me` a directory.
  if (/^token$/i.test(name) && MEASUREMENT.test(value)) return -1
  if (/^(?:OLD)?PWD$/.test(name) && value.startsWith('/')) return -1
  if ((!isQuoted && /^[[{]/.test(value)) || value.includes(EXAMPLE_LOGIN)) return -1
  return isSecretValue(value, Math.max(evidence, least) as Evidence) ? start : -1
}

function* namedSecrets(text: string): Generator<NamedSecret> {
  let done = 0
  for (const { 0: word, index } of text.matchAll(NAME_END)) {
    if (index < done) continue
    const at = index + word.length
    const before = text.slice(Math.max(0, at - NAME_CHARS_MAX), at)
    const offset = secretAfter(before, text.slice(at, at + VALUE_CHARS_MAX))
    if (offset < 0) continue
    const secret = valueAt(text, at + offset)
    done = secret.end
    yield secret
  }
}

/** What every secret above has or follows. Most text has none of it, and is read only once. */
const HINT = new RegExp(`${NAME_END.source}|://|PRIVATE KEY|hook|telegram|bearer |basic |curl |wget |`
  + `(?<![\\w-])(?:${KEY_FORMATS.join('|')})`, 'i')

function withoutUnnamed(text: string, known: readonly string[]): string {
  let result = text
  for (const secret of known) result = result.replaceAll(secret, HIDDEN)
  for (const pattern of UNNAMED) {
    result = result.replace(pattern, (all, kept: string) => all.endsWith(EXAMPLE_LOGIN) ? all : kept + HIDDEN)
  }
  for (const [pattern, isSecret] of SUSPECTED) {
    result = result.replace(pattern, (all, kept: string) =>
      isSecret(all.slice(kept.length)) ? kept + HIDDEN : all)
  }
  return result
}

function plainWithoutSecrets(original: string, known: readonly string[]): string {
  if (!HINT.test(original) && !known.some((secret) => original.includes(secret))) return original
  const text = withoutUnnamed(original, known)
  let result = ''
  let done = 0
  for (const { start, end } of namedSecrets(text)) {
    result += text.slice(done, start) + HIDDEN
    done = end
  }
  return result + text.slice(done)
}

/** Color codes may stand between a name and its value, so a line with a secret loses its colors. */
function textWithoutSecrets(original: string, known: readonly string[]): string {
  const text = !original.includes('\u001B') ? original : original.replace(/[^\r\n]+/g, (line) => {
    const plain = line.replace(COLOR, '')
    return plain === line || plainWithoutSecrets(plain, known) === plain ? line : plain
  })
  return plainWithoutSecrets(text, known)
}

/** One item of a list, which may be a command line: `--token X`, `--token=X`, `TOKEN=X`. */
function wordWithoutSecrets(word: string, previous: unknown, known: readonly string[]): string {
  const before = typeof previous === 'string' ? previous : ''
  const isValue = /^--?[\w.-]+$/.test(before) && !/^--?[a-z]/i.test(word)
  if (isValue && isSecretValue(word, evidenceFor(before))) return HIDDEN
  // A pair of name and value, or `wandb login KEY`.
  if (/^[\w.-]+$/.test(before) && evidenceFor(before) <= Evidence.opaque && !/^-|=./.test(word)
    && isSecretValue(word, Evidence.opaque)) return HIDDEN
  // The value of an argument goes on to its end, but a script for a shell has more commands after it.
  const name = /^(?:-\w*c|--wrap)$/.test(before) ? undefined : /^([\w.+-]+)=/.exec(word)?.[1]
  const isAssigned = name !== undefined && isSecretValue(word.slice(name.length + 1), evidenceFor(name))
  return isAssigned ? `${name}=${HIDDEN}` : textWithoutSecrets(word, known)
}

/** `token: { hf: … }` holds credentials, but `token: { type: 'bpe' }` does not. */
function evidenceBelow(name: string): Evidence {
  if (/(?:credentials?|secrets|passwords|api[-_]?keys)$/i.test(name)) return Evidence.none
  return evidenceFor(name) === Evidence.none || /\.tokens$/i.test(name) ? Evidence.opaque : Evidence.never
}

/** `inherited`: the evidence that an enclosing name asks for, as `credentials` does for all below it. */
function redact(value: unknown, name: string, inherited: Evidence, known: readonly string[]): unknown {
  const evidence = Math.min(evidenceFor(name), inherited) as Evidence
  if (typeof value === 'string') {
    return isSecretValue(value, evidence) ? HIDDEN : textWithoutSecrets(value, known)
  }
  if (typeof value === 'number') return /(?:password|passwd|api[-_]?key)$/i.test(name) ? HIDDEN : value
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) {
    return value.map((item: unknown, at) => typeof item === 'string' && !isSecretValue(item, evidence)
      ? wordWithoutSecrets(item, value[at - 1], known) : redact(item, name, inherited, known))
  }
  const below = Math.min(inherited, evidenceBelow(name)) as Evidence
  const fields = value as Record<string, unknown>
  // `{ name: 'HF_TOKEN', value: … }`, as Kubernetes has it; `{ api_key: { value: … } }`, as W&B has it.
  const label = [fields['name'], fields['key'], name].find((each) => typeof each === 'string') as string
  const result = new Map<string, unknown>()
  for (const [key, field] of Object.entries(fields)) {
    const shown = textWithoutSecrets(key, known)
    const path = key === 'value' ? label : `${name.slice(-NAME_CHARS_MAX)}.${key}`
    // Keys that differ only in their secrets must stay two keys.
    result.set(result.has(shown) ? `${shown} (${result.size + 1})` : shown, redact(field, path, below, known))
  }
  return Object.fromEntries(result)
}

/**
 * A copy of a text or a JSON value with `***` in place of each credential.
 *
 * @param value A text, a command line as a list of words, or any nesting of objects and lists.
 * @param known Credentials to replace wherever they appear; see `secretsOf`.
 * @param name The name under which `value` is stored, if it has one.
 */
export const withoutSecrets = <T>(value: T, known: readonly string[] = [], name = ''): T =>
  redact(value, name, Evidence.never, known) as T

/** `withoutSecrets` for a command line. */
export const wordsWithoutSecrets = (words: readonly string[]): string[] => withoutSecrets([...words])

/** Files that are there to hold secrets. */
const SECRET_FILE = new RegExp([
  String.raw`(^|/)\.(env|envrc|netrc|npmrc|pypirc|pgpass|htpasswd|git-credentials|dockercfg)([._-][^/]*)?$`,
  String.raw`(^|/)\.(aws|ssh|gnupg|kube|docker)/`, String.raw`(^|/)id_(rsa|dsa|ecdsa|ed25519)`,
  String.raw`\.(env|pem|key|p12|pfx|jks|keystore|kdbx|asc|gpg|tfvars|tfstate)$`,
  String.raw`(^|[/._-])(secrets?|credentials?|passwords?|api[-_]?keys?)([/._-]|$)`,
].join('|'), 'i')

/** In a program a value is quoted; elsewhere it need not be. */
const PROGRAM = /\.(py|pyx|ipynb|[cm]?[jt]sx?|c|cc|cpp|cu|cuh|h|hpp|go|rs|java|kt|scala|jl|lua|rb|md|rst)$/i
/** The committed side of a file that a git filter encrypts; the working tree has the plain text. */
const ENCRYPTED = /^-(?:U2FsdGVk|\$ANSIBLE_VAULT|-----BEGIN (?:AGE|PGP) )|ENC\[AES256_GCM,/m
/** Shorter values in source code are examples and test data. */
const PATCH_SECRET_CHARS_MIN = 6

/** Whether the value of a secret's name in a program is an expression, such as `args.token`. */
const isCode = ({ value, isQuoted }: NamedSecret): boolean =>
  !isQuoted && (/[.([]/.test(value) || !isSecretValue(value, Evidence.opaque))

/** Personal Comet keys have no prefix, and 25 or, if old, 64 characters. Scripts pass them by position. */
const COMET_KEY = /(?<![\w/+-])[A-Za-z0-9]{25}(?:[A-Za-z0-9]{39})?(?:\*[\w+/=-]+|(?![\w/+=-]))/g
/** A string in parentheses, in triple quotes, with a prefix, or on the next line. */
const ODD_LITERAL = new RegExp(String.raw`^(?:["']\]? *:|(?:["']\])?(?:: ?[\w[\]| ]{1,30}?)? *=)[ \t]*`
  + String.raw`(?:[(\\\r\n][\s(]*[rbu]{0,2}["']|[rbu]{1,2}["']|"{3}|'{3})`, 'i')
const NEXT_LITERAL = /^(?:[ \t]*\\\r?\n)?[ \t]*\+?[ \t]*[rfbu]{0,2}["']/i

/**
 * Python source with `***` in place of each credential. Unlike `withoutSecrets`, it keeps expressions and
 * quotes. Null if a credential is written in a form whose end is not known.
 */
export function sourceWithoutSecrets(source: string, known: readonly string[] = []): string | null {
  const text = withoutUnnamed(source, known)
    .replace(COMET_KEY, (key) => isWords(key) || !/[a-z].*[A-Z]|[A-Z].*[a-z]/.test(key) ? key : HIDDEN)
  for (const { 0: word, index } of text.matchAll(NAME_END)) {
    const at = index + word.length
    const name = /[\w-]*$/.exec(text.slice(Math.max(0, at - NAME_CHARS_MAX), at))?.[0] ?? ''
    const isNamed = evidenceFor(name) === Evidence.none && !/^token$/i.test(name)
    if (isNamed && ODD_LITERAL.test(text.slice(at, at + VALUE_CHARS_MAX))) return null
  }
  let result = ''
  let done = 0
  for (const secret of namedSecrets(text)) {
    const { start, end, value, isQuoted } = secret
    if (isCode(secret)) continue
    if (isQuoted && NEXT_LITERAL.test(text.slice(end, end + VALUE_CHARS_MAX))) return null
    const first = text.indexOf(value, start + Number(isQuoted))
    result += text.slice(done, first) + HIDDEN
    done = first + value.length
  }
  return result + text.slice(done)
}

/**
 * Why a file is left out of a patch, or null if it is kept. A redacted line would no longer apply, so the
 * whole file goes. `text` is the file's part of the patch.
 */
export function whyNotInPatch(path: string, text: string, known: readonly string[] = []): string | null {
  if (SECRET_FILE.test(path) || ENCRYPTED.test(text)) return 'files of this kind usually contain secrets'
  const why = 'a line may contain a secret'
  if (withoutUnnamed(text, known) !== text) return why
  const isProgram = PROGRAM.test(path)
  for (const secret of namedSecrets(text)) {
    if (!(isProgram && isCode(secret)) && secret.value.length >= PATCH_SECRET_CHARS_MIN) return why
  }
  return null
}
