/** Shares the searches of the drop-ins between machines (python/rankzero/_compat/searches.py). */
import { basename, dirname, join } from 'node:path'
import { withStore } from './store.ts'
import { textOf } from './views.ts'

/**
 * Creates an object below `.sweeps/` unless it exists, from `text` or else from the local file of that name.
 * Resolves to what the object holds, and to the names beside it.
 */
export const shareSearch = (
  parent: string,
  name: string,
  text?: string,
): Promise<{ text: string | null; names: string[] }> =>
  withStore(parent, async (store) => {
    const key = `.sweeps/${name}`
    const own = text ?? textOf(join(parent, key))
    if (own !== null) await store.write(key, own, null)
    const [found, listed] = await Promise.all([store.get(key), store.list(`${dirname(key)}/`)])
    return { text: found?.bytes.toString() ?? null, names: listed.map((one) => basename(one.key)) }
  })
