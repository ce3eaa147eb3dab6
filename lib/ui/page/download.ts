/** Time (ms) for the browser to start the download before its URL is released. */
const RELEASE_MS = 10_000

/** Saves `blob` as a file. Characters that file systems refuse in `name` become `_`. */
export function download(name: string, blob: Blob): void {
  const link = document.createElement('a')
  link.href = URL.createObjectURL(blob)
  link.download = name.replace(/[\\/:*?"<>|\p{Cc}]/gu, '_')
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), RELEASE_MS)
}
