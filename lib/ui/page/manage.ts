/** Requests that change or delete runs. They update the run list at once, without waiting for a poll. */
import { batch, signal } from '@preact/signals'
import type { Access, EditedRun, RemovalCheck, RunChange } from '../model/core-manage.ts'
import { go, runs, view } from './store.ts'

/** Null until the server has answered. */
export const access = signal<Access['write'] | null>(null)

async function request<Answer>(path: string, body?: object): Promise<Answer> {
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await fetch(`api/${path}`, body === undefined ? {} : post).catch(() => {
    throw new Error('Cannot reach the dashboard server. Check that rankzero ui is running.')
  })
  if (!response.ok) throw new Error((await response.text()).trim())
  return (await response.json()) as Answer
}

let isAsking = false

export async function loadAccess(): Promise<void> {
  if (isAsking) return
  isAsking = true
  // The run list reports a server that cannot be reached.
  const answer = await request<Access>('access').catch(() => null)
  isAsking = false
  if (answer !== null) access.value = answer.write
}

export async function editRun(id: string, change: RunChange): Promise<void> {
  const { name, tags, notes, archived } = await request<EditedRun>('edit', { run: id, ...change })
  const run = runs.peek().get(id)
  if (run !== undefined) runs.value = new Map(runs.peek()).set(id, { ...run, name, tags, notes, archived })
}

export const checkRemoval = (run: string): Promise<RemovalCheck> =>
  request(`removal?${new URLSearchParams({ run })}`)

export async function removeRun(id: string): Promise<void> {
  await request('remove', { run: id })
  batch(() => {
    const open = view.peek().runs
    if (open.includes(id)) go({ runs: open.filter((one) => one !== id), tab: 'charts' })
    runs.value = new Map([...runs.peek()].filter(([other]) => other !== id))
  })
}
