/** What `rankzero run` says when all went well. */
import { expect, it } from 'vitest'
import { envOf, PYTHON, script } from '../python/kit.ts'
import { CLI, Place } from '../scenario/harness.ts'

it('names the page of the run on a terminal, and nothing in a pipe', async () => {
  const place = new Place()
  try {
    const path = script(place, 'import rankzero; rankzero.init().log({"a": 1})')
    const line = `${process.execPath} ${CLI} run -- ${PYTHON} ${path}`
    const seen = await place.run(['/usr/bin/script', '-qfec', line, '/dev/null'], envOf(place))
    const [run] = place.runs()
    // On a busy machine there was a line of progress, which the terminal has erased.
    const lines = seen.stdout.trim().split(/\r?\n/).map((each) => each.split('\x1b[2K').at(-1))
    expect(lines.slice(1)).toEqual([
      'rankzero: last values: a 1',
      `rankzero: open the dashboard with: rankzero ui ${run} --dir ${place.dir}`,
    ])
    expect(seen.stdout).not.toMatch(/\d\.\d+ s/)
    const piped = await place.run(['run', '--', PYTHON, path], envOf(place))
    expect(piped.stderr.trim().split('\n')).toEqual([expect.stringMatching(/^rankzero: run \S+ \S+$/)])
    const empty = await place.run(['run', '--', 'true'], envOf(place))
    expect(empty.stderr).toMatch(/no process joined the run.*init\(\).*--take/)
  } finally {
    place.dispose()
  }
})
