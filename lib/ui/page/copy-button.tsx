import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'

/** How long the result replaces the label (ms). */
const RESULT_MS = 2000

/** Copies `text` to the clipboard, and says whether that worked. */
export function CopyButton({ text, label = 'Copy' }: { text: string; label?: string }): JSX.Element {
  const [result, setResult] = useState('')
  useEffect(() => {
    const timer = result === '' ? undefined : setTimeout(() => setResult(''), RESULT_MS)
    return () => clearTimeout(timer)
  }, [result])
  const click = async (): Promise<void> => setResult((await copy(text)) ? 'Copied' : 'Copy failed')
  return (
    <button type="button" class="copy" aria-live="polite" onClick={() => void click()}>
      {result || label}
    </button>
  )
}

async function copy(text: string): Promise<boolean> {
  try {
    await navigator.clipboard.writeText(text)
    return true
  } catch {
    // The Clipboard API is unavailable over plain HTTP to another host, and in notebook frames.
    const fill = (event: ClipboardEvent): void => {
      event.clipboardData?.setData('text/plain', text)
      event.preventDefault()
    }
    document.addEventListener('copy', fill)
    const isCopied = document.execCommand('copy')
    document.removeEventListener('copy', fill)
    return isCopied
  }
}
