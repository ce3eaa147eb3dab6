/** Requests that change or delete runs. They update the run list at once, without waiting for a poll. */
import { batch, signal } from '@preact/signals'
import { useEffect } from 'preact/hooks'
import type { Access, EditedRun, RemovalCheck, RunChange } from '../model/core-manage.ts'
import { errorText, request } from './request.ts'
import { client, go, runs, view } from './store.ts'

const access = signal<Access['write'] | null>(client.isSaved ? 'read-only' : null)

/** Whether this viewer may change runs. Null until the server has answered. */
export function useAccess(): Access['write'] | null {
  useEffect(() => {
    if (access.peek() === null) void loadAccess()
  }, [])
  return access.value
}

let isAsking = false

export async function loadAccess(): Promise<void> {
  if (isAsking || client.isSaved) return
  isAsking = true
  // The run list reports a server that cannot be reached.
  const answer = await request<Access>('access').catch(() => null)
  isAsking = false
  if (answer !== null) access.value = answer.write
}

export async function editRun(id: string, change: RunChange): Promise<void> {
  const { name, group, tags, notes, archived } = await request<EditedRun>('edit', { run: id, ...change })
  const run = runs.peek().get(id)
  if (run === undefined) return
  runs.value = new Map(runs.peek()).set(id, { ...run, name, group, tags, notes, archived })
}

export const checkRemoval = (run: string): Promise<RemovalCheck> =>
  request<RemovalCheck>(`removal?${new URLSearchParams({ run })}`).catch((error: unknown) => ({
    refused: errorText(error),
  }))

export async function removeRun(id: string): Promise<void> {
  await request('remove', { run: id })
  batch(() => {
    const open = view.peek().runs
    if (open.includes(id)) go({ runs: open.filter((one) => one !== id), tab: 'charts' })
    runs.value = new Map([...runs.peek()].filter(([other]) => other !== id))
  })
}
