/** The package: that it installs, that its syntax is that of Python 3.11. `npm run lint` checks its types. */
import { spawnSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'
import { scratch } from '../journal/helpers.ts'
import { CLIENT, python, PYTHON, VENV_PYTHON } from './kit.ts'

const run = (program: string, args: string[], env: NodeJS.ProcessEnv = {}): [number | null, string] => {
  const done = spawnSync(program, args, { encoding: 'utf8', env: { ...process.env, PYTHONPATH: '', ...env } })
  return [done.status, `${done.stdout}${done.stderr}`]
}

const packageFiles = (site: string): string[] =>
  readdirSync(join(site, 'rankzero'), { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.(py|typed|md)$/.test(name)).sort()

it('pip install ./lib/python works without a network, and the package is whole', () => {
  const dir = scratch('disk')
  cpSync(CLIENT, join(dir, 'python'), { recursive: true })
  const target = join(dir, 'site')
  const [status, said] = run(VENV_PYTHON, [
    '-m', 'pip', 'install', '--no-index', '--no-build-isolation', '--no-deps', '--target', target,
    join(dir, 'python'),
  ])
  expect(status, said).toBe(0)
  expect(packageFiles(target)).toEqual(packageFiles(CLIENT))
  expect(packageFiles(target)).toEqual(expect.arrayContaining(['py.typed', '_compat/wandb/files.py']))
  const code = 'import rankzero; print(rankzero.__version__, rankzero.__file__)'
  const [, where] = run(PYTHON, ['-c', code], { PYTHONPATH: target })
  expect(where).toContain(`0.1.0 ${target}/rankzero/__init__.py`)
})

it('npm ships it, beside the command line that it starts', () => {
  const root = resolve(CLIENT, '../..')
  const [status, said] = run('npm', ['pack', '--dry-run', '--json', '--ignore-scripts', root])
  expect(status).toBe(0)
  const [{ files }] = JSON.parse(said.slice(said.indexOf('['))) as [{ files: { path: string }[] }]
  const paths = files.map(({ path }) => path)
  for (const name of packageFiles(CLIENT)) {
    expect(paths).toContain(`lib/python/rankzero/${name}`)
  }
  expect(paths).toContain('lib/python/pyproject.toml')
  expect(paths.filter((path) => /pycache|\.pyc$/.test(path))).toEqual([])
  const linked = paths.filter((path) => path.endsWith('.md')).flatMap((page) =>
    [...readFileSync(join(root, page), 'utf8').matchAll(/\]\((?!https?:)([^)#\s]+)/g)]
      .map(([, link]) => join(page, '..', link!)))
  const isShipped = (link: string): boolean => paths.some((path) => `${path}/`.startsWith(`${link}/`))
  expect([...new Set(linked)].filter((link) => !isShipped(link)), 'pages that it links to').toEqual([])
})

/**
 * What plugs into a framework imports it; who does not use that framework never imports the file. LightGBM
 * tells its workers apart by addresses, and `socket` which of them is our own.
 */
const PLUGS = {
  accelerate: ['accelerate'], keras: ['keras'], lightgbm: ['socket'],
  lightning: ['lightning', 'pytorch_lightning'], mlflow: ['mlflow'], mlflow_artifacts: ['mlflow'],
  '_compat/mlflow/experiments': ['mlflow'], '_compat/mlflow/models': ['mlflow'],
  '_compat/mlflow/runs': ['mlflow'], '_compat/mlflow/registry': ['mlflow'],
  '_compat/mlflow/unsupported': ['mlflow'], '_compat/mlflow/writer': ['mlflow'],
  '_compat/comet/keras_points': ['keras'], '_compat/wandb/media_types': ['numpy'],
  sklearn: ['sklearn'], transformers: ['transformers'], xgboost: ['xgboost'],
}

it('its syntax is that of Python 3.11, and it imports nothing but the standard library', () => {
  const code = `
import ast, json, pathlib, sys
plugs = json.loads('${JSON.stringify(PLUGS)}')
root = pathlib.Path("${CLIENT}/rankzero")
for file in root.rglob("*.py"):
    tree = ast.parse(file.read_text(encoding="utf-8"), feature_version=(3, 11))
    for node in ast.walk(tree):
        names = [alias.name for alias in node.names] if isinstance(node, ast.Import) else \\
            [node.module] if isinstance(node, ast.ImportFrom) and node.level == 0 else []
        for name in names:
            top = name.split(".")[0]
            is_plain = name == "urllib.parse" or top in sys.stdlib_module_names and \\
                top not in ("socket", "asyncio", "http", "urllib", "ssl")
            assert is_plain or top in plugs.get(str(file.relative_to(root))[:-3], ()), (file, name)
print("good")
`
  expect(python(code)).toBe('good\n')
})
