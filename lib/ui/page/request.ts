/** Asks the server for JSON, with a POST if there is a body. The error says what went wrong. */
export async function request<Answer>(path: string, body?: object): Promise<Answer> {
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
  const response = await fetch(`api/${path}`, body === undefined ? {} : post).catch(() => {
    throw new TypeError('Cannot reach the dashboard server. Check that rankzero ui is running.')
  })
  if (!response.ok) throw new Error((await response.text()).trim())
  return (await response.json()) as Answer
}

export const errorText = (error: unknown): string => (error instanceof Error ? error.message : String(error))
