/** The path under which a reverse proxy publishes the dashboard. Pure. */

/** `--base-path` as a link has it: with a leading and a trailing slash, and with `{port}` replaced. */
export function basePathOf(text: string, port: number): string {
  const segments = segmentsOf(text.replaceAll('{port}', String(port)))
  return `/${segments.map((segment) => `${encodeURIComponent(decoded(segment))}/`).join('')}`
}

/** The route of a request, whether the proxy has kept the base path or stripped it. */
export function routeOf(path: string, basePath: string): string {
  const [segments, base] = [segmentsOf(path), segmentsOf(basePath)]
  // Proxies differ in which characters they escape, such as the @ of a user name.
  const isKept = base.every((segment, at) => decoded(segment) === decoded(segments[at] ?? ''))
  return `/${segments.slice(isKept ? base.length : 0).join('/')}`
}

const segmentsOf = (path: string): string[] => path.split('/').filter((segment) => segment !== '')

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    return segment
  }
}
