import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { findRun, listRuns, parentOf } from '../../lib/reader/find-run.ts'

const [OLD, NEW] = ['20260101-000000-aaaaaa', '20260102-000000-bbbbbb']
let dir: string
const add = (run: string, mark: string): void => {
  mkdirSync(join(dir, run))
  writeFileSync(join(dir, run, mark), '')
}
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'rz-runs-'))
  add(NEW, 'ledger.sqlite')
  add(OLD, 'endpoint.json')
  mkdirSync(join(dir, '.pending'))
  mkdirSync(join(dir, 'zz-something-else'))
})
afterEach(() => rmSync(dir, { recursive: true }))

describe('RUN', () => {
  test('latest is the last started; other directories are no runs', () => {
    expect(listRuns(dir).map(({ run }) => run)).toEqual([OLD, NEW])
    expect(findRun(dir)).toEqual({ run: NEW, dir: join(dir, NEW) })
  })
  test('is a run id or a run directory anywhere', () => {
    expect(findRun(dir, OLD).dir).toBe(join(dir, OLD))
    const found = findRun('/nowhere', join(dir, OLD))
    expect(found.run).toBe(OLD)
    expect(parentOf(found)).toBe(dir)
  })
  test('that is not there names those that are', () => {
    expect(() => findRun(dir, 'nope')).toThrow(expect.objectContaining({ code: 'NO_SUCH_RUN', exit: 3 }))
    try {
      findRun(dir, 'nope')
    } catch (error) {
      expect((error as { remedy: string }).remedy).toContain(`${NEW}, ${OLD}`)
    }
  })
  test.each(['latest', 'x'])('%s in a directory without runs says where it looked', (run) => {
    expect(() => findRun(join(dir, '.pending'), run)).toThrow(`no runs in ${join(dir, '.pending')}`)
    expect(() => findRun(join(dir, 'absent'), run)).toThrow(`no such directory: ${join(dir, 'absent')}`)
  })
  test('is the beginning or the end of a run id that no other run has', () => {
    for (const part of ['20260102', 'bbbbbb', 'b']) expect(findRun(dir, part).run).toBe(NEW)
    expect(findRun(dir, 'aaa').run).toBe(OLD)
    expect(() => findRun(dir, '0101')).toThrow(expect.objectContaining({ code: 'NO_SUCH_RUN' }))
    expect(() => findRun(dir, '2026')).toThrow(expect.objectContaining({
      code: 'USAGE', message: `"2026" matches 2 runs in ${dir}: ${NEW}, ${OLD}`,
    }))
  })
})

describe('a run whose directory has another name', () => {
  const endpoint = (name: string, run: string): void => {
    mkdirSync(join(dir, name))
    writeFileSync(join(dir, name, 'endpoint.json'), JSON.stringify({ run }))
  }
  test('keeps its id and its age', () => {
    const run = '20251231-000000-cccccc'
    endpoint('resnet-final', run)
    expect(listRuns(dir)[0]).toEqual({ run, dir: join(dir, 'resnet-final') })
    for (const name of ['resnet-final', run, 'cccc', '202512']) expect(findRun(dir, name).run).toBe(run)
    expect(findRun(dir).run).toBe(NEW)
  })
  test('is a copy beside the run: the run is the one with the first name', () => {
    endpoint('backup', NEW)
    symlinkSync(NEW, join(dir, 'best'))
    expect(findRun(dir)).toEqual({ run: NEW, dir: join(dir, NEW) })
    expect(findRun(dir, 'bbbbbb').dir).toBe(join(dir, NEW))
    expect(findRun(dir, 'backup')).toEqual({ run: NEW, dir: join(dir, 'backup') })
    expect(findRun(dir, 'best')).toEqual({ run: NEW, dir: join(dir, 'best') })
    expect(listRuns(dir).map((one) => basename(one.dir))).toEqual([OLD, 'backup', NEW])
  })
  test('or is one of two copies: they are named', () => {
    const run = '20251231-000000-cccccc'
    endpoint('one', run)
    endpoint('two', run)
    expect(() => findRun(dir, 'cccc'))
      .toThrow(`"cccc" matches 2 directories in ${dir}: ${dir}/two, ${dir}/one`)
  })
})
