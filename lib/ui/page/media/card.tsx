/** The files of one name at one step: runs and ranks side by side. */
import type { JSX } from 'preact'
import { NO_STEP, stemOf, type MediaCard, type MediaFile } from '../../model/core-media.ts'
import { colourOfRun } from '../run-colours.ts'
import { client, runs } from '../store.ts'
import { count } from '../words.ts'
import { DownloadLink, Picture } from './picture.tsx'
import { LoggedTable } from './table.tsx'

const nameOfRun = (id: string): string => runs.value.get(id)?.name || id

function originOf(run: string, { step, rank, ranks }: MediaFile): string[] {
  const parts = step === NO_STEP ? [] : [`step ${count(step)}`]
  if (ranks > 1) parts.push(`same on ${count(ranks)} ranks`)
  else if (rank > 0 || (runs.value.get(run)?.ranks ?? 1) > 1) parts.push(`rank ${rank}`)
  return parts
}

function Content({ run, file, label }: { run: string; file: MediaFile; label: string }): JSX.Element {
  if (file.kind === 'image') return <Picture run={run} file={file} label={label} />
  if (file.kind === 'table') return <LoggedTable run={run} file={file} />
  const url = client.assetUrl(run, file.sha256)
  if (file.kind === 'audio') return <audio src={url} controls preload="none" aria-label={label} />
  // A new frame for each file: changing `src` would add an entry to the browser's history.
  return <iframe key={url} src={url} title={label} sandbox="allow-scripts" loading="lazy" />
}

function Tile({ run, file, namesRun }: MediaCard['tiles'][number] & { namesRun: boolean }): JSX.Element {
  const origin = file === null ? [] : originOf(run, file)
  const label = [stemOf(file?.name ?? ''), ...(namesRun ? [nameOfRun(run)] : []), ...origin].join(' · ')
  return (
    <figure class="tile" data-run={run}>
      {namesRun && (
        <div class="tile-run" title={nameOfRun(run)}>
          <span class="colour" style={{ background: colourOfRun(run) }} />
          <span class="ellipsis">{nameOfRun(run)}</span>
        </div>
      )}
      {file === null ? (
        <p class="media-absent">Nothing up to this step</p>
      ) : (
        <Content run={run} file={file} label={label} />
      )}
      <figcaption>
        {file?.caption !== undefined && (
          <p class="caption" title={file.caption}>
            {file.caption}
          </p>
        )}
        <small>{origin.join(' · ')}</small>
        {file?.kind === 'audio' && <DownloadLink run={run} file={file} />}
        {file?.kind === 'html' && (
          <a href={client.assetUrl(run, file.sha256)} target="_blank" aria-label={`Open ${label}`}>
            Open
          </a>
        )}
      </figcaption>
    </figure>
  )
}

export function Card({ card, namesRuns }: { card: MediaCard; namesRuns: boolean }): JSX.Element {
  return (
    <article class={`card media-card of-${card.kind}`} aria-label={stemOf(card.name)}>
      <h3 title={card.name}>
        <span class="ellipsis">{stemOf(card.name)}</span>
      </h3>
      <div class="tiles">
        {card.tiles.map(({ run, file }, at) => (
          <Tile key={at} run={run} file={file} namesRun={namesRuns} />
        ))}
      </div>
    </article>
  )
}
