/**
 * How rolldown makes the page that `rankzero ui` serves: one script that needs nothing else, and beside it
 * how it looks and what it is shown in.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** `modules`: the node_modules folder with the libraries of the page. */
export function pageBundle(modules) {
  const text = (path) => readFileSync(path, 'utf8')
  return {
    input: { page: join(import.meta.dirname, 'main.tsx') },
    platform: 'browser',
    resolve: { modules: [modules] },
    tsconfig: join(import.meta.dirname, 'tsconfig.json'),
    plugins: [{
      name: 'beside-page',
      generateBundle() {
        const folder = join(import.meta.dirname, 'styles')
        // base.css comes first, so that the other files can override it.
        const names = new Set(['base.css', ...readdirSync(folder).sort()])
        const own = [...names].map((name) => join(folder, name))
        const styles = [join(modules, 'uplot/dist/uPlot.min.css'), ...own]
        this.emitFile({ type: 'asset', fileName: 'page.css', source: styles.map(text).join('\n') })
        this.emitFile({
          type: 'asset', fileName: 'index.html', source: text(join(import.meta.dirname, 'index.html')),
        })
      },
    }],
    output: { entryFileNames: '[name].js', minify: true },
  }
}
