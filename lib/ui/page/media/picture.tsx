/** An image that enlarges on click. SVG is only ever drawn by `<img>`, which runs no script. */
import type { JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { MediaFile } from '../../model/core-media.ts'
import { Icon } from '../icon.tsx'
import { client } from '../store.ts'

interface Props {
  run: string
  file: MediaFile
  /** Name, run, step and rank. */
  label: string
}

export const DownloadLink = ({ run, file }: Omit<Props, 'label'>): JSX.Element => (
  <a
    class="media-download"
    href={client.assetUrl(run, file.sha256)}
    download={file.name.replaceAll('/', '_')}
    aria-label={`Download ${file.name}`}
    title="Download"
  >
    <Icon name="download" />
  </a>
)

const classOf = ({ name }: MediaFile): string => (/\.svg$/i.test(name) ? 'drawing' : '')

/** Enlarged pixels stay sharp, as masks and feature maps need; reduced photos are smoothed. */
function sharpen({ currentTarget: image }: { currentTarget: HTMLImageElement }): void {
  image.classList.toggle('sharp', image.naturalWidth < image.width && image.naturalHeight < image.height)
}

export function Picture({ run, file, label }: Props): JSX.Element {
  const [isOpen, setOpen] = useState(false)
  const [broken, setBroken] = useState('')
  if (broken === file.sha256) {
    return (
      <p class="media-absent">
        <span>
          The file is missing from <code>.assets/</code> beside the run, or the browser cannot display it. If
          the run is a copy, copy that directory too. <DownloadLink run={run} file={file} />
        </span>
      </p>
    )
  }
  return (
    <>
      <button type="button" class="picture" title="Enlarge" onClick={() => setOpen(true)}>
        <img
          src={client.assetUrl(run, file.sha256)}
          alt={label}
          class={classOf(file)}
          loading="lazy"
          onLoad={sharpen}
          onError={() => setBroken(file.sha256)}
        />
      </button>
      {isOpen && <Enlarged run={run} file={file} label={label} close={() => setOpen(false)} />}
    </>
  )
}

function Enlarged({ run, file, label, close }: Props & { close: () => void }): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null)
  useLayoutEffect(() => dialog.current!.showModal(), [])
  return (
    <dialog
      ref={dialog}
      class="lightbox"
      aria-label={label}
      onClose={close}
      onClick={({ target }) => target === dialog.current && dialog.current!.close()}
    >
      <div class="lightbox-title">
        <h2 class="ellipsis">{label}</h2>
        <DownloadLink run={run} file={file} />
        <button
          type="button"
          class="icon"
          aria-label="Close"
          autofocus
          onClick={() => dialog.current!.close()}
        >
          <Icon name="close" />
        </button>
      </div>
      <img src={client.assetUrl(run, file.sha256)} alt={label} class={classOf(file)} onLoad={sharpen} />
      {file.caption !== undefined && <p>{file.caption}</p>}
    </dialog>
  )
}
