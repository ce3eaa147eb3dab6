import { expect, it } from 'vitest'
import { newsOf as mlflowFacts } from '../../lib/backend/mlflow/core-facts.ts'
import { columnOf, type ListedRun } from '../../lib/reader/core-filter-fields.ts'
import { runLabels } from '../../lib/reader/core-labels.ts'
import { columnsOf } from '../../lib/ui/model/core-run-table.ts'
import type { RunLine } from '../../lib/ui/types.ts'
import { shown } from '../state/archive-kit.ts'
import { newDesk } from '../state/resume-desk.ts'

const runOf = (run: string, more: Partial<ListedRun>) =>
  ({
    run,
    id: run,
    name: '',
    project: 'p',
    params: {},
    metrics: [],
    tags: [],
    verdict: { is: 'good' },
    ...more,
  }) as RunLine

it('labels a run by its name, or else by its key', () => {
  const runs = [runOf('1', { name: 'a', key: 'k' }), runOf('2', { key: 'fold-b' }), runOf('3', { key: null })]
  expect([...runLabels(runs).values()]).toEqual(['a', 'fold-b', '3'])
})

it.each(['key', 'user'])('%s is a field, unless a hyperparameter has that name', (name) => {
  const [plain, withParam] = [[runOf('1', {})], [runOf('1', { params: { [name]: 1 } })]]
  const columns = [columnOf(name, plain), columnOf(name, withParam), columnOf(`run.${name}`, withParam)]
  expect(columns).toEqual([name, `param:${name}`, name])
})

it.each([
  [{ key: 'k', user: 'a' }, []],
  [{ name: 'n', key: 'k', user: 'b' }, ['key', 'user']],
])("the dashboard's table shows them if they add something: %o", (second, expected) => {
  const columns = columnsOf([runOf('1', { user: 'a' }), runOf('2', second)]).filter(({ id }) =>
    /^(key|user)$/.test(id),
  )
  expect(columns).toHaveLength(2)
  expect(columns.flatMap(({ id, isDefault }) => (isDefault ? id : []))).toEqual(expected)
})

it.each([
  [{}, undefined],
  [{ user: 'a' }, 'a'],
  [{ user: 'a', others: [{ key: 'mlflow.user', value: 'b' }] }, 'b'],
])('MLflow gets the user of %o', (more, expected) => {
  const status = { ...shown(newDesk().state), ...more }
  const { tags } = mlflowFacts(status, [], { params: new Map(), tags: new Map() }, true)
  expect(tags.find(({ key }) => key === 'mlflow.user')?.value).toBe(expected)
})
