/** Credential files give the same values as in the Python modules with which their own tools read them. */
import { execFileSync } from 'node:child_process'
import { expect, it } from 'vitest'
import { passwordIn } from '../../lib/backend/wandb/core-netrc.ts'
import { parseIni } from '../../lib/config/core-configparser.ts'

const inPython = (script: string, texts: string[]): unknown =>
  JSON.parse(execFileSync('python3', ['-c', script], { input: JSON.stringify(texts), encoding: 'utf8' }))

const CONFIGPARSER = `import configparser, json, sys
def read(text):
    parser = configparser.RawConfigParser()
    try:
        parser.read_string(text)
    except configparser.Error:
        return None
    return {name: dict(parser[name]) for name in parser.sections()}
print(json.dumps([read(text) for text in json.load(sys.stdin)]))`

it('reads and refuses the INI files that configparser does', () => {
  const texts = [
    '[default]\nkey = a\n\n[admin]# not for jobs\nkey = b\n',
    '[default] ; mine\nKey: "a" # b\n; key = c\nother=x=y:z\n',
    '[DEFAULT]\nregion = eu\n[a]\n[b]\nregion = us\n',
    '[a]\ns3 =\n  style = path\n  # no\n  url = http://host\nnext = 1\n',
    '[a]\n  key = 1\n  other = 2\n',
    '[a]\nkey = 1\n  [b]\n',
    '[a]\nkey = 1\n[b\nkey = 2\n',
    '[a]\nkey = 1\nKEY = 2\n',
    '[a]\n[a]\n',
    'key = 1\n[a]\n',
    '[a]\n= 1\n',
  ]
  const parsed = texts.map((text) => {
    const { sections, problem } = parseIni(text)
    sections.delete('DEFAULT')
    const entries = [...sections].map(([name, options]) => [name, Object.fromEntries(options)])
    return problem === null ? (Object.fromEntries(entries) as object) : null
  })
  expect(parsed).toEqual(inPython(CONFIGPARSER, texts))
})

const NETRC = `import json, netrc, sys, tempfile
def read(text):
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(text)
        file.flush()
        return (netrc.netrc(file.name).authenticators("host") or ["", "", ""])[2]
print(json.dumps([read(text) for text in json.load(sys.stdin)]))`

it('finds the password that netrc does', () => {
  const texts = [
    'machine host\n  login user  # for this machine only\n  password yes\n',
    'machine host login user password yes # default password no\n',
    'machine host login password password a#b\n',
    'machine host login user password no\nmachine host login user password yes\n',
    'machine host login user password yes\nmacdef init\nmachine host password no\n\n',
    'default login user password yes\nmachine other login user password no\n',
    'machine other login user password no\n',
  ]
  expect(texts.map((text) => passwordIn(text, 'host'))).toEqual(inPython(NETRC, texts))
})

it('reads quotes and escapes as netrc does from Python 3.11 on', () => {
  expect(passwordIn(String.raw`machine host password "a \"b\" c"`, 'host')).toBe('a "b" c')
  expect(passwordIn(String.raw`machine host password #a\ b`, 'host')).toBe('#a b')
  expect(passwordIn('machine host login user\ndefault password no', 'host')).toBe('')
})
